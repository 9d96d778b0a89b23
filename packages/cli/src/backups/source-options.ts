import { resolve } from "node:path";
import type { RecoveryKey } from "@berth/agent/commands/backups/recovery-key";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";

export interface SourceOptions {
  readonly from?: string;
  readonly keyFile?: string;
}

export function addSourceOptions(command: Command): Command {
  return command
    .option("--from <directory>", "another backup directory than the fleet's")
    .option("--key-file <file>", "the key file of the fleet that made the backups (default: this host's copy)");
}

export async function readSource({ from, keyFile }: SourceOptions): Promise<{ from?: string; key?: RecoveryKey }> {
  return {
    ...(from !== undefined && { from: resolve(from) }),
    ...(keyFile !== undefined && { key: await requireKey(keyFile) }),
  };
}

/** @throws CliError NOT_FOUND; AgentError FLEET_INVALID */
export async function requireKey(file: string): Promise<RecoveryKey> {
  const key = (await import("@berth/agent/commands/backups/recovery-key")).readRecoveryKey(file);
  if (key === undefined) throw new CliError("NOT_FOUND", `--key-file: ${file} does not exist`);
  return key;
}
