import { type GuestType, guestTypes } from "@berth/model";
import { splitList, splitListBefore } from "@berth/model/typed-list";
import { AgentError } from "../agent-error.ts";
import type { BerthConfig } from "./berth-config.ts";

export type PartialConfig = { readonly [Key in keyof BerthConfig]?: BerthConfig[Key] };

export function overlay(lower: BerthConfig, higher: PartialConfig): BerthConfig {
  const set = Object.fromEntries(Object.entries(higher).filter(([, value]) => value !== undefined));
  return {
    ...lower,
    ...set,
    uris: { ...lower.uris, ...higher.uris },
    classes: [...new Set([...lower.classes, ...(higher.classes ?? [])])],
  };
}

/** A URI may contain a comma, as in libvirt's `sshauth=agent,privkey`. */
const uriSettingStart = new RegExp(String.raw`(?:${guestTypes.join("|")})=|(?:\w+=)?[\w+.-]+://`);

/** Parses a list of `type=URI`, the format of `--uri` and BERTH_URIS. @throws AgentError CONFIG_INVALID */
export function parseUriSettings(text: string): BerthConfig["uris"] {
  return Object.fromEntries(splitListBefore(text, uriSettingStart).map(parseUriSetting));
}

function parseUriSetting(text: string): [GuestType, string] {
  const split = text.indexOf("=");
  const type = text.slice(0, Math.max(split, 0));
  const uri = text.slice(split + 1);
  const known = guestTypes.find((candidate) => candidate === type);
  if (split < 1 || uri === "" || known === undefined) {
    throw new AgentError("CONFIG_INVALID", `"${text}" is not type=URI with type one of ${guestTypes.join(", ")}`, {
      remedy: "write it like kvm=qemu:///system",
    });
  }
  return [known, uri];
}

type Reader = (text: string) => PartialConfig;

const variables: Readonly<Record<string, Reader>> = {
  BERTH_URIS: (text) => ({ uris: parseUriSettings(text) }),
  BERTH_CLASSES: (text) => ({ classes: splitList(text).map((name) => className("BERTH_CLASSES", name)) }),
  BERTH_POLICY: (text) => ({ policyPath: text }),
  BERTH_STATE_DIR: (text) => ({ stateDir: text }),
  BERTH_VOLUME_DIR: (text) => ({ volumeDir: directoryOf("BERTH_VOLUME_DIR", text) }),
  BERTH_SHUTDOWN_TIMEOUT: (text) => ({ shutdownTimeoutMs: secondsOf("BERTH_SHUTDOWN_TIMEOUT", text) * 1000 }),
  BERTH_NOT_OWNED_STATE: (text) => ({ notOwnedState: oneOf("BERTH_NOT_OWNED_STATE", text, ["down", "suspended"]) }),
  BERTH_IDENTITY_SEED: (text) => ({ identitySeed: text }),
  BERTH_ALLOW_NETWORK: (text) => ({ allowNetwork: booleanOf("BERTH_ALLOW_NETWORK", text) }),
  BERTH_ALLOW_EXECRESULT: (text) => ({ allowExecresult: booleanOf("BERTH_ALLOW_EXECRESULT", text) }),
  BERTH_EMBEDDED: (text) => ({ embedded: booleanOf("BERTH_EMBEDDED", text) }),
};

/** @throws AgentError CONFIG_INVALID naming the variable */
export function environmentConfig(env: Readonly<Record<string, string | undefined>>): PartialConfig {
  let result: PartialConfig = {};
  for (const [name, read] of Object.entries(variables)) {
    const text = env[name];
    if (text !== undefined && text !== "") result = { ...result, ...read(text) };
  }
  return result;
}

function className(variable: string, name: string): string {
  if (/^[a-zA-Z0-9_]+$/.test(name)) return name;
  throw new AgentError("CONFIG_INVALID", `${variable}: "${name}" is not a class name of letters, digits and _`);
}

/** Disk paths are compared as strings, so each directory must have a single spelling. */
export const plainDirectory = {
  pattern: /^(?:\/(?!\.\.?(?:\/|$))[^/\p{Cc}]+)+\/?$/u,
  expected: 'an absolute path below /, without ".", ".." or "//"',
  normalize: (path: string) => path.replace(/\/$/, ""),
};

function directoryOf(variable: string, text: string): string {
  if (plainDirectory.pattern.test(text)) return plainDirectory.normalize(text);
  throw new AgentError("CONFIG_INVALID", `${variable}: "${text}" is not ${plainDirectory.expected}`);
}

function secondsOf(variable: string, text: string): number {
  const seconds = Number(text);
  if (Number.isFinite(seconds) && seconds >= 0 && text.trim() !== "") return seconds;
  throw new AgentError("CONFIG_INVALID", `${variable}: "${text}" is not a number of seconds`);
}

export function oneOf<const Choice extends string>(variable: string, text: string, choices: readonly Choice[]): Choice {
  const found = choices.find((choice) => choice === text);
  if (found !== undefined) return found;
  throw new AgentError("CONFIG_INVALID", `${variable}: "${text}" is not one of ${choices.join(", ")}`);
}

function booleanOf(variable: string, text: string): boolean {
  return oneOf(variable, text, ["true", "false", "1", "0"]) === "true" || text === "1";
}
