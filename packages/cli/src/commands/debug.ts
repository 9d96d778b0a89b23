import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { release as kernel, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { hiddenSecret, redact, redactJson } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { diskFenceWords } from "@berth/runtime/config/disk-fence";
import type { FenceParameters } from "@berth/runtime/config/fencing";
import { withoutNotifySecrets } from "@berth/runtime/config/notify";
import { readUtf8 } from "@berth/runtime/state/read-file";
import type { Command } from "commander";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { exitCodes } from "../core/exit-code.ts";
import { fleetPresence } from "../core/fleet-presence.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { addFleetOptions, type FleetOptions } from "../membership/fleet-options.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";
import { version } from "../version.ts";

type Options = FleetOptions & OutcomeOptions;

/** One file of the debug bundle. If `read` fails, the file contains the error message instead. */
interface BundleFile {
  readonly name: string;
  readonly read: () => Promise<string> | string;
}

export function define(command: Command, session: Session): void {
  addFleetOptions(
    addOutcomeOption(
      command
        .command("bundle")
        .argument("[file]", "output file (default: berth-debug-HOST-TIME.tar.gz in the current directory)"),
    ),
  )
    .summary("collect diagnostics, without secrets")
    .description("Collects diagnostics for a bug report in one file, without secrets.")
    .addHelpText("after", help)
    .action((file: string | undefined, options: Options) => bundle(file, options, session));
}

async function bundle(file: string | undefined, options: Options, session: Session): Promise<void> {
  const time = new Date(session.terminal.nowMs()).toISOString().replaceAll(/[:.]/g, "");
  const name = `berth-debug-${session.host}-${time}`;
  const path = resolve(file ?? `${name}.tar.gz`);
  if (existsSync(path)) throw new CliError("USAGE", `${path} already exists`);
  const directory = mkdtempSync(join(tmpdir(), "berth-debug-"));
  try {
    mkdirSync(join(directory, name));
    for (const entry of await bundleFiles(options, session)) {
      session.note(entry.name);
      writeFileSync(join(directory, name, entry.name), redactFile(entry.name, await textOf(entry)), { mode: 0o600 });
    }
    pack(directory, name, path);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
  session.note(
    `${path}: keys, tokens, passwords and guest definitions are excluded. Names and addresses are included.`,
  );
  const outcome = { act: "debug bundle", target: path, outcome: "done" } as const;
  await printOutcomes([outcome], options, session);
}

async function textOf({ read }: BundleFile): Promise<string> {
  try {
    return await read();
  } catch (error) {
    return `not available: ${error instanceof Error ? error.message : String(error)}\n`;
  }
}

function redactFile(name: string, text: string): string {
  const redactRecord = (record: string, indent: number) => {
    try {
      return redactJson(record, { thorough: true, indent });
    } catch {
      return redact(record, { thorough: true });
    }
  };
  if (name.endsWith(".json")) return `${redactRecord(text.trimEnd(), 2)}\n`;
  if (name.endsWith(".jsonl")) return text.replace(/^.+$/gm, (line) => redactRecord(line, 0));
  return redact(text, { thorough: true });
}

function pack(directory: string, name: string, path: string): void {
  try {
    const archive = execFileSync("tar", ["-czf", "-", "-C", directory, name], { maxBuffer: Infinity, stdio: "pipe" });
    writeFileSync(path, archive, { mode: 0o600, flag: "wx" });
  } catch (cause) {
    throw new CliError("NOT_FOUND", `${path} cannot be written: ${reasonOf(cause)}`, { exitCode: exitCodes.error });
  }
}

async function bundleFiles(options: Options, session: Session): Promise<readonly BundleFile[]> {
  const { config, agent } = await readDaemonConfig(options, session);
  const client = await connect(options, session).catch(() => undefined);
  const { stateDir } = config;
  const fromAgent = (name: string, request: (known: NonNullable<typeof client>) => Promise<unknown>): BundleFile => ({
    name,
    read: async () => (client === undefined ? "no agent is running\n" : json(await request(client))),
  });
  const runDoctor = async () => {
    const { examine } = await import("@berth/agent/doctor/examine");
    const isMember = fleetPresence(stateDir) !== "absent";
    return json(await examine({ config, agent, hostname: session.host, isMember, root: "" }));
  };
  return [
    { name: "about.json", read: () => json({ version, node: process.version, kernel: kernel(), host: session.host }) },
    { name: "doctor.json", read: runDoctor },
    { name: "configuration.json", read: () => json({ config, agent: withoutSecrets(agent) }) },
    fromAgent("status.json", (known) => known.status()),
    fromAgent("snapshot.json", (known) => known.snapshot()),
    { name: "events.jsonl", read: () => tailOf(join(stateDir, "events.jsonl")) },
    { name: "audit.jsonl", read: () => tailOf(join(stateDir, "fleet-audit.jsonl")) },
    { name: "state-files.txt", read: () => listing(stateDir) },
    { name: "agent.log", read: () => journal("berth-agent") },
    { name: "dead-man.log", read: () => journal("berth-dead-man") },
  ];
}

/** Fence parameters that only identify the target, and are therefore safe to include. */
const addressParameters = new Set(["ip", "ipaddr", "ipport", "plug", "port", "nodename"]);

/** Redacts all fence arguments except addresses, because any of them may be a password, whatever its name. */
function withoutSecrets({ diskFence, fencing, notify, ...rest }: AgentConfig): object {
  const [program, ...args] = diskFenceWords(diskFence);
  const shown = (parameters: FenceParameters) =>
    mapValues(parameters, (value, name) =>
      typeof value === "string" && !addressParameters.has(name) ? hiddenSecret : value,
    );
  const devices = fencing?.devices.map((device) => ({ ...device, hosts: mapValues(device.hosts, shown) }));
  return {
    ...rest,
    diskFence: args.length === 0 ? program : `${program} ${hiddenSecret}`,
    fencing: fencing && { ...fencing, devices },
    notify: notify && withoutNotifySecrets(notify),
  };
}

function mapValues<T>(record: Readonly<Record<string, T>>, map: (value: T, key: string) => unknown): object {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]));
}

/** Guest definitions and policy bundles are omitted because they are private. */
function json(value: unknown): string {
  const text = JSON.stringify(
    value,
    (key, inner: unknown) => {
      if (key === "xml" || key === "bundle") return "left out";
      if (inner instanceof Map) return Object.fromEntries(inner);
      return inner instanceof Set ? [...inner] : inner;
    },
    2,
  );
  return `${text}\n`;
}

/** Limit on each included log file; enough for several days on a typical host. */
const tailBytes = 4 * 1024 ** 2;

function tailOf(path: string): string {
  const text = readUtf8(path, "state");
  return text.length <= tailBytes ? text : text.slice(text.indexOf("\n", text.length - tailBytes) + 1);
}

function listing(directory: string): string {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" }).sort();
  const lines = names.map((name) => {
    const found = statSync(join(directory, name), { throwIfNoEntry: false });
    return found === undefined
      ? name
      : `${(found.mode & 0o7777).toString(8)} ${found.size} ${found.mtime.toISOString()} ${name}`;
  });
  return `${lines.join("\n")}\n`;
}

function journal(unit: string): string {
  const argv = ["-u", unit, "-n", "5000", "--no-pager", "-o", "short-iso"];
  const { stdout, stderr, error } = spawnSync("journalctl", argv, { encoding: "utf8", maxBuffer: 64 * 1024 ** 2 });
  return error === undefined ? stdout || stderr : `not available: ${error.message}\n`;
}

const help = `
Contains what Berth knows about this host and, through its agent, the fleet: status, events, audit trail, checks,
settings and logs. Review it before you send it: tar -tzf FILE lists the contents.
`;
