import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { AgentError } from "../agent-error.ts";
import { type DecodedText, decodeText } from "../process/decoded-text.ts";
import { readBytes, readFailure } from "../state/read-file.ts";
import type { AgentConfig } from "./agent-config.ts";
import type { PartialAgentConfig } from "./agent-config-file.ts";
import { environmentAgentConfig, resolveAgentConfig } from "./agent-config-sources.ts";
import { type BerthConfig, defaultConfig } from "./berth-config.ts";
import { environmentConfig, overlay, type PartialConfig } from "./config-sources.ts";
import { splitUrls, type UrlSetting, webhooksOf } from "./notify.ts";

const defaultConfigFile = "/etc/berth/config.yaml";

export interface ConfigInit {
  /** The file named by `--config`, which must exist. @default /etc/berth/config.yaml, which may be absent */
  readonly file?: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly flags?: PartialConfig;
}

/**
 * Reads this host's configuration. In descending precedence: flags, `BERTH_*` variables, the YAML files in `conf.d`
 * (later names win), and the main file.
 *
 * @throws AgentError CONFIG_INVALID; the message has one `file:line:column: text` line per finding
 */
export async function readConfig(init: ConfigInit): Promise<BerthConfig> {
  return resolved(await readFiles(init.file ?? init.env.BERTH_CONFIG), init);
}

/** @throws AgentError CONFIG_INVALID */
export async function readAgentConfig(
  init: ConfigInit & { readonly agentFlags?: PartialAgentConfig },
): Promise<{ readonly config: BerthConfig; readonly agent: AgentConfig }> {
  const files = await readFiles(init.file ?? init.env.BERTH_CONFIG);
  const sources = [...files.map(({ agent }) => agent), environmentAgentConfig(init.env), init.agentFlags ?? {}];
  return { config: resolved(files, init), agent: resolveAgentConfig(sources) };
}

export interface ConfigLayer extends ReadFile {
  readonly source: "fleet" | "file" | "environment" | "flag";
  /** The file's path or the variable's name. */
  readonly name?: string;
}

/** Reads the files once. Sources are listed lowest precedence first. @throws AgentError CONFIG_INVALID */
export async function readConfigLayers(init: ConfigInit) {
  const texts = readTexts(init.file ?? init.env.BERTH_CONFIG);
  const files = await parseFiles(texts);
  const variables = Object.entries(init.env).map(([name, text]): ConfigLayer => {
    const env = { [name]: text };
    return { source: "environment", name, config: environmentConfig(env), agent: environmentAgentConfig(env) };
  });
  const layers: readonly ConfigLayer[] = [
    ...files.map((file, at): ConfigLayer => ({ ...file, source: "file", name: texts[at]?.file ?? "" })),
    ...variables,
    { source: "flag", config: init.flags ?? {}, agent: {} },
  ];
  return { layers, config: resolved(files, init), agent: resolveAgentConfig(layers.map(({ agent }) => agent)) };
}

/** Names the settings that an operator has written, but that have no effect. */
export function ignoredSettings(init: ConfigInit, layers: readonly ConfigLayer[]): readonly string[] {
  const directory = join(dirname(init.file ?? init.env.BERTH_CONFIG ?? defaultConfigFile), "conf.d");
  const [last, ...replaced] = layers.filter(({ agent }) => agent.fencing !== undefined).reverse();
  return [
    ...listFragments(directory, ".yml").map((file) => `${file} is not read, because its name does not end in .yaml`),
    ...replaced.map(
      ({ name }) =>
        `the fence devices in ${name} are not used, because ${last?.name} replaces them; list all in one file`,
    ),
    ...layers.flatMap(joinedUrls),
    ...layers.flatMap((layer) =>
      [...replaceableMaps(layer)].flatMap(([key, map]) => {
        const winner = layers.findLast((each) => replaceableMaps(each).has(key)) ?? layer;
        const kept = definedKeys(replaceableMaps(winner).get(key) ?? {});
        if (definedKeys(map).every((name) => kept.includes(name))) return [];
        return `${key} in ${layer.name} is not used, because ${winner.name} replaces it as a whole; put all its keys in one file`;
      }),
    ),
  ];
}

function joinedUrls({ name, agent: { notify = {} } }: ConfigLayer): string[] {
  const isJoined = (url: UrlSetting | undefined) => typeof url === "string" && splitUrls(url).length > 1;
  return [
    ...(isJoined(notify.heartbeat) ? [`notify.heartbeat in ${name} is not used, because it has several URLs`] : []),
    ...(webhooksOf(notify).some(({ url }) => isJoined(url))
      ? [`an entry of notify.webhook in ${name} is not used, because it has several URLs; give each its own entry`]
      : []),
  ];
}

const definedKeys = (map: object) => Object.entries(map).flatMap(([key, value]) => (value === undefined ? [] : key));

/** All other maps are merged key by key. */
function replaceableMaps({ agent: { notify, peerAddresses, guestRules = {} } }: ConfigLayer): Map<string, object> {
  const maps = new Map<string, object>(Object.entries(guestRules).map(([guest, rule]) => [`guests.${guest}`, rule]));
  if (notify !== undefined) maps.set("notify", notify);
  if (peerAddresses !== undefined) maps.set("peer_addresses", peerAddresses);
  return maps;
}

/** A backslash matches too, because an escape sequence could spell a key. */
const pathKeyPattern = /\b(run_dir|state_dir|socket)\b|\\/;

/** Parses files only if needed, since parsing would dominate a short command. @throws AgentError CONFIG_INVALID */
export async function readAgentPaths(
  init: ConfigInit,
): Promise<{ readonly socketPath: string; readonly stateDir: string; readonly runDir: string }> {
  const texts = readTexts(init.file ?? init.env.BERTH_CONFIG);
  const maySetPaths = texts.some(({ text }) => pathKeyPattern.test(text.replace(/^\s*#.*/gm, "")));
  const files = maySetPaths ? await parseFiles(texts) : [];
  const agent = resolveAgentConfig([...files.map((file) => file.agent), environmentAgentConfig(init.env)]);
  return { socketPath: agent.socketPath, runDir: agent.runDir, stateDir: resolved(files, init).stateDir };
}

/** For callers that must continue despite invalid files. @throws AgentError CONFIG_INVALID for an invalid variable */
export function configWithoutFiles({ env }: Pick<ConfigInit, "env">): {
  readonly config: BerthConfig;
  readonly agent: AgentConfig;
} {
  return { config: resolved([], { env }), agent: resolveAgentConfig([environmentAgentConfig(env)]) };
}

function resolved(files: readonly ReadFile[], init: ConfigInit): BerthConfig {
  let config = defaultConfig;
  for (const source of files) config = overlay(config, source.config);
  config = overlay(config, environmentConfig(init.env));
  return overlay(config, init.flags ?? {});
}

interface ReadFile {
  readonly config: PartialConfig;
  readonly agent: PartialAgentConfig;
}

async function readFiles(named: string | undefined): Promise<ReadFile[]> {
  return await parseFiles(readTexts(named));
}

interface FileText {
  readonly file: string;
  readonly text: string;
}

function readTexts(named: string | undefined): FileText[] {
  const main = named ?? defaultConfigFile;
  const files = [main, ...listFragments(join(dirname(main), "conf.d"))];
  return files.flatMap((file) => {
    const text = readText(file, file === main && named === undefined, file === named);
    return text === undefined ? [] : [{ file, text }];
  });
}

async function parseFiles(texts: readonly FileText[]): Promise<ReadFile[]> {
  if (texts.length === 0) return [];
  const { parseConfigFile } = await import("./config-file.ts");
  const results = texts.map(({ file, text }) => parseConfigFile(file, text));
  const findings = results.flatMap((result) => (result.ok ? [] : result.findings));
  if (findings.length > 0) throw new AgentError("CONFIG_INVALID", findings.join("\n"));
  return results.flatMap((result) => (result.ok ? [result] : []));
}

function listFragments(directory: string, extension = ".yaml"): string[] {
  try {
    return readdirSync(directory)
      .filter((name) => name.endsWith(extension) && !name.startsWith("."))
      .sort()
      .map((name) => join(directory, name));
  } catch (error) {
    if (isMissing(error)) return [];
    throw new AgentError("CONFIG_INVALID", `${directory}: cannot be read`, { cause: error });
  }
}

function readText(file: string, mayBeAbsent: boolean, allowPipe: boolean): string | undefined {
  const decoded = readDecoded(file, mayBeAbsent, allowPipe);
  if (decoded === undefined || decoded.ok) return decoded?.text;
  throw new AgentError("CONFIG_INVALID", `${file}: ${decoded.error}`);
}

function readDecoded(file: string, mayBeAbsent: boolean, allowPipe: boolean): DecodedText | undefined {
  try {
    return decodeText(readBytes(file, "configuration", { allowPipe }));
  } catch (error) {
    if (mayBeAbsent && isMissing(error)) return undefined;
    throw new AgentError("CONFIG_INVALID", `${file}: cannot be read: ${readFailure(error)}`, { cause: error });
  }
}

function isMissing(error: unknown): boolean {
  return ["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "");
}
