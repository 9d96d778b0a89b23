/** Runs ClusterLabs fence agents, which take no arguments and read one `name=value` per line from standard input. */

import type { Stats } from "node:fs";
import type { HostId } from "@berth/claims";
import { redactValues } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { FenceDevice, FenceParameters } from "@berth/runtime/config/fencing";
import { FileRefused, readBytes } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import { runTool, ToolError } from "../run-tool.ts";

export type FenceAction = "off" | "on" | "status" | "metadata";

const statusOff = 2;

/** Returns the agent's output. @throws AgentError that names the device and contains none of its secrets */
export async function runFenceAgent(
  device: FenceDevice,
  host: HostId,
  action: FenceAction,
  timeoutMs: number,
): Promise<string> {
  const parameters: FenceParameters = action === "metadata" ? {} : { nodename: host, ...device.hosts[host] };
  const lines = Object.entries(parameters).map(([name, given]) =>
    typeof given === "string" ? { name, value: given } : { name, value: readSecret(given.file), isSecret: true },
  );
  const broken = lines.find(({ value }) => /\p{Cc}/u.test(value));
  if (broken !== undefined) throw new AgentError("CONFIG_INVALID", `${device.name}: ${broken.name} must be one line`);
  const input = [...lines, { name: "action", value: action }].map(({ name, value }) => `${name}=${value}\n`).join("");
  try {
    const env = { PYTHONWARNINGS: "ignore" };
    return await runTool([device.agent], { input, env, timeoutMs, package: "fence-agents" });
  } catch (error) {
    if (!(error instanceof ToolError)) throw error;
    // Redact secrets: fence agents echo the lines of unknown parameters, and log their commands in verbose mode.
    const secrets = lines.filter(({ isSecret }) => isSecret).map(({ value }) => value);
    const output = redactValues(error.output, secrets);
    throw new ToolError(`${device.name}: ${error.summary}`, error.exit, output);
  }
}

/** Whether the host has power or, for a SAN device, access to the storage. @throws as {@link runFenceAgent} */
export async function fenceStatus(device: FenceDevice, host: HostId, timeoutMs: number): Promise<"on" | "off"> {
  try {
    await runFenceAgent(device, host, "status", timeoutMs);
    return "on";
  } catch (error) {
    if (error instanceof ToolError && error.exit === statusOff) return "off";
    throw error;
  }
}

/** The file is read at each use, so that a password change needs no restart. @throws AgentError CONFIG_INVALID */
export function readSecret(file: string): string {
  const invalid = (why: string) => new AgentError("CONFIG_INVALID", `the secret in ${file} ${why}`);
  const inspect = ({ mode, uid }: Stats) => {
    if ((mode & 0o077) !== 0 || (uid !== 0 && uid !== process.geteuid?.()))
      throw invalid("is open to other users: give it to root, with mode 600");
  };
  let secret: string;
  try {
    secret = decodeSecret(readBytes(file, "secret", { inspect }));
  } catch (error) {
    if (error instanceof FileRefused) throw invalid(`cannot be read: ${error.reason}`);
    throw error instanceof AgentError ? error : invalid(`cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
  if (secret === "" || /\p{Cc}/u.test(secret)) throw invalid("must be exactly one line");
  if (/^\s|\s$|^".*"$/.test(secret)) throw invalid("has spaces or quotes around it, which fence agents remove");
  return secret;
}
