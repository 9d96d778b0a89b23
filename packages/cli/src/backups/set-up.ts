import { realpathSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import {
  newRecoveryKey,
  type RecoveryKey,
  readRecoveryKey,
  storedRecoveryKey,
} from "@berth/agent/backups/recovery-key";
import { openFleetHome } from "@berth/agent/membership/fleet-home";
import { recoveryKeyFile } from "@berth/agent/membership/fleet-key";
import { firstKey } from "@berth/agent/policy/creation-tag";
import { reasonOf } from "@berth/runtime/agent-error";
import { type BackupPlan, backupPlanKey } from "@berth/runtime/config/backup-plan";
import { fleetValues, readFleetSettings } from "@berth/runtime/config/fleet-settings";
import { syncDirectory, writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { stateDirOf } from "../membership/fleet-options.ts";
import { distribute, type SettingOptions, signed } from "../membership/fleet-setting.ts";

export interface SetupOptions extends SettingOptions {
  readonly at?: string;
  readonly keepDays?: string;
  readonly keepMonths?: string;
  readonly scratch?: string;
  readonly keyFile?: string;
  readonly anyway?: true;
}

const target = `setting/${backupPlanKey}`;

/** An option that is left out keeps its value. */
export async function setUpBackups(path: string, options: SetupOptions, session: Session): Promise<void> {
  const stateDir = await stateDirOf(options, session);
  const before = fleetValues(readFleetSettings(stateDir)).backups;
  const directory = resolve(path);
  const { key, isNewFile } = chooseKey(stateDir, before, options);
  const plan = {
    version: 1,
    directory,
    at: options.at?.padStart(5, "0") ?? before?.at ?? "02:00",
    keepDays: count("--keep-days", options.keepDays, 1) ?? before?.keepDays ?? 30,
    keepMonths: count("--keep-months", options.keepMonths, 0) ?? before?.keepMonths ?? 0,
    scratch: options.scratch === undefined ? before?.scratch : options.scratch ? resolve(options.scratch) : undefined,
    publicKey: key?.publicKey ?? before?.publicKey,
    sinceMs: before?.sinceMs ?? session.terminal.nowMs(),
  };
  const setting = await signed(backupPlanKey, plan, undefined, options, session);
  // Nothing may be sealed to a key that is not on a disk yet.
  if (isNewFile && options.keyFile !== undefined) writeKeyFile(options.keyFile, directory, key);
  if (key !== undefined) writeFileAtomically(join(stateDir, recoveryKeyFile), `${JSON.stringify(key)}\n`);
  await distribute("backup setup", target, setting, options, session);
  const months = plan.keepMonths > 0 ? `, and each month's first for ${plan.keepMonths} months` : "";
  session.note(
    `Every guest is backed up to ${directory} daily at ${plan.at}. Backups stay for ${plan.keepDays} days${months}.`,
  );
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
  const real = (path: string) => {
    try {
      return realpathSync(path);
    } catch {
      return path;
    }
  };
  if (`${real(dirname(resolve(file)))}/`.startsWith(`${real(directory)}/`))
    throw new CliError("REFUSED", `${file} is in the backup directory, whose readers must not get the key`);
  try {
    writeFileSync(file, `${JSON.stringify(key)}\n`, { mode: 0o600, flag: "wx", flush: true });
    syncDirectory(dirname(file));
  } catch (cause) {
    throw new CliError("USAGE", `--key-file: ${file} cannot be written: ${reasonOf(cause)}`, { cause });
  }
}

function count(option: string, text: string | undefined, least: number): number | undefined {
  if (text === undefined || (/^\d{1,4}$/.test(text) && Number(text) >= least)) return text ? Number(text) : undefined;
  throw new CliError("USAGE", `${option}: "${text}" is not a whole number from ${least} to 9999`);
}
