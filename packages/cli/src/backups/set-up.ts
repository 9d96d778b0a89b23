import { randomUUID } from "node:crypto";
import { realpathSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import {
  newRecoveryKey,
  type RecoveryKey,
  readRecoveryKey,
  storedRecoveryKey,
} from "@berth/agent/commands/backups/recovery-key";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { recoveryKeyFile } from "@berth/fleet/membership/fleet-key";
import { firstKey } from "@berth/host-policy/creation-tag";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { formatCount } from "@berth/model";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { type BackupPlan, backupPlanKey, backupPlanSchema } from "@berth/runtime/config/backup-plan";
import { fleetValues, readFleetSettings } from "@berth/runtime/config/fleet-settings";
import { syncDirectory, writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { createPrivateFile } from "@berth/runtime/state/private-file";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { requireValid } from "../guests/option-errors.ts";
import { stateDirOf } from "../membership/fleet-options.ts";
import { distribute, type SettingOptions, signed } from "../membership/fleet-setting.ts";

export interface SetupOptions extends SettingOptions {
  readonly at?: string;
  readonly keepDays?: string;
  readonly keepMonths?: string;
  readonly scratch?: string;
  readonly keyFile?: string;
  readonly allowOtherReaders?: true;
  readonly anyway?: true;
}

const temporaryDirectories = ["/tmp", "/var/tmp", "/run", "/dev/shm"];
const target = `setting/${backupPlanKey}`;

/** An option that is left out keeps its value. */
export async function setUpBackups(path: string, options: SetupOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const before = fleetValues(readFleetSettings(stateDir)).backups;
  const directory = resolve(path);
  const { key, isNewFile } = chooseKey(stateDir, before, options);
  const time = options.at?.padStart(5, "0") ?? before?.at ?? "02:00";
  const plan = {
    version: 1,
    id: randomUUID(),
    directory,
    mayBeExposed: options.allowOtherReaders ?? (directory === before?.directory ? before.mayBeExposed : undefined),
    at: time,
    atSinceMs: before === undefined || time === before.at ? before?.atSinceMs : session.terminal.nowMs(),
    endsChains: before === undefined || options.keepDays !== undefined || before.endsChains,
    keepDays: count("--keep-days", options.keepDays, 1, 36_500) ?? before?.keepDays ?? 30,
    keepMonths: count("--keep-months", options.keepMonths, 0, 1_200) ?? before?.keepMonths ?? 0,
    scratch: options.scratch === undefined ? before?.scratch : options.scratch ? resolve(options.scratch) : undefined,
    publicKey: key?.publicKey ?? before?.publicKey,
    sinceMs: before?.sinceMs ?? session.terminal.nowMs(),
  };
  const { at } = backupPlanSchema.shape;
  requireValid(at, plan.at, `--at: "${options.at}" is not a time of day`, "Use the 24-hour form, as in 02:00.");
  requireValid(
    backupPlanSchema.shape.directory,
    directory,
    `${path} cannot have the backups`,
    "Name a directory below /.",
  );
  requireValid(
    backupPlanSchema.shape.scratch,
    plan.scratch,
    `--scratch: ${plan.scratch} cannot be used`,
    "Name a directory below /.",
  );
  if (temporaryDirectories.includes(real(directory)))
    throw new CliError("REFUSED", `the system deletes old files in ${directory}, and every user can write there`, {
      remedy: "Name a directory on the backup storage.",
    });
  const setting = await signed(backupPlanKey, plan, undefined, options, session);
  // Nothing may be sealed to a key that is not on a disk yet.
  using undo = new DisposableStack();
  const [{ keyFile }, storedFile] = [options, join(stateDir, recoveryKeyFile)];
  if (isNewFile && keyFile !== undefined) {
    writeKeyFile(keyFile, directory, key);
    undo.defer(() => rmSync(keyFile));
  }
  if (key !== undefined) {
    const stored = readOrUndefined(storedFile);
    writeFileAtomically(storedFile, `${JSON.stringify(key)}\n`);
    undo.defer(() => (stored === undefined ? rmSync(storedFile) : writeFileAtomically(storedFile, stored)));
  }
  await distribute("backup setup", target, setting, options, session).catch((error: unknown) => {
    // After any other error, the setting may be in force.
    if (!(error instanceof AgentError && error.code === "REFUSED")) undo.move();
    throw error;
  });
  undo.move();
  const months =
    plan.keepMonths > 0
      ? `, and the first of a month until ${formatCount(plan.keepMonths, "later month")} ${plan.keepMonths === 1 ? "has" : "have"} begun`
      : "";
  session.note(
    `Every guest is backed up to ${directory} daily at ${plan.at}. Backups stay for ${formatCount(plan.keepDays, "day")}${months}.`,
  );
  const sooner = plan.endsChains && plan.keepDays < 28 ? `after ${formatCount(plan.keepDays, "day")} and ` : "";
  session.note(`A new chain begins ${sooner}with each month. An older backup stays while a later one is based on it.`);
  const temporary = temporaryDirectories.find((each) => real(directory).startsWith(`${each}/`));
  if (temporary !== undefined && !isSharedPath(directory))
    session.note(`warning: The system may delete old files below ${temporary}, and these backups with them.`, "yellow");
  if (isNewFile)
    session.note(
      `Store ${options.keyFile} away from this fleet and its backups. It opens the fleet's keys, and a rebuild needs it.`,
    );
  if (before === undefined) session.note("`berth backup create` makes the first backups now.");
}

export async function disableBackups(options: SettingOptions, session: Session): Promise<void> {
  const setting = await signed(backupPlanKey, null, undefined, options, session);
  await distribute("backup disable", target, setting, options, session);
  session.note("No more backups are made or deleted. `berth restore --from DIRECTORY` still restores them.");
}

function chooseKey(stateDir: string, before: BackupPlan | undefined, { keyFile }: SetupOptions) {
  if (keyFile === undefined) {
    if (before !== undefined) return { key: undefined, isNewFile: false };
    throw new CliError("USAGE", "--key-file is required", { remedy: "Name a new file, which gets the recovery key." });
  }
  const [{ members }, given] = [openFleetHome(stateDir), readRecoveryKey(keyFile)];
  const key = given ?? storedRecoveryKey(stateDir) ?? newRecoveryKey(members);
  if (key.foundingKey !== firstKey(members))
    throw new CliError("REFUSED", `${given ? keyFile : join(stateDir, recoveryKeyFile)} is the key of another fleet`, {
      remedy: "Name a new file. `berth restore --from` restores that fleet's guests.",
    });
  if (before !== undefined && before.publicKey !== key.publicKey)
    throw new CliError("REFUSED", "the fleet's backups are sealed to another recovery key", {
      remedy: "Name that key's file, or leave --key-file out. To replace a lost key, first run `berth backup disable`.",
    });
  return { key, isNewFile: given === undefined };
}

function writeKeyFile(file: string, directory: string, key: RecoveryKey | undefined): void {
  if (`${real(dirname(resolve(file)))}/`.startsWith(`${real(directory)}/`))
    throw new CliError("REFUSED", `${file} is in the backup directory, whose readers must not get the key`);
  try {
    createPrivateFile(file, `${JSON.stringify(key)}\n`, "Name a file on another file system.");
    syncDirectory(dirname(file));
  } catch (cause) {
    if (cause instanceof AgentError) throw cause;
    throw new CliError("USAGE", `--key-file: ${file} cannot be written: ${reasonOf(cause)}`, { cause });
  }
}

function real(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

function count(option: string, text: string | undefined, min: number, max: number): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new CliError("USAGE", `${option}: "${text}" is not a whole number from ${min} to ${max}`);
}
