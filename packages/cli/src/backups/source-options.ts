import { resolve } from "node:path";
import type { RecoveryKey } from "@berth/agent/commands/backups/recovery-key";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { parseLimit } from "../core/period.ts";
import type { Session } from "../core/session.ts";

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

export interface ChoiceOptions {
  readonly at?: string;
  readonly backup?: string;
  readonly id?: string;
  readonly force?: true;
}

export function addChoiceOptions(command: Command): Command {
  return command
    .option(
      "--at <time>",
      'use the last backup up to the end of this day or time, as in 2d, yesterday or "2026-12-01 14:30"',
    )
    .option("--backup <name>", "use this backup, as in `berth backup list`")
    .option("--id <id>", "mean this earlier guest of the name, as in `berth get former-guests`")
    .option("--force", "use a backup that is suspect");
}

export function readChoice({ at, backup, id, force }: ChoiceOptions, session: Session) {
  const time = at === undefined ? undefined : new Date(parseLimit("--at", at, session.terminal.nowMs())).toISOString();
  return { at: time, backup, id, force };
}
