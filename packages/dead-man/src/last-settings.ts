/**
 * The settings of the last dead-man of this boot. A host whose configuration has become invalid has no agent after a
 * restart. Its guests then depend on the dead-man and its standby, so these must start nevertheless.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { DeadManSettings } from "./dead-man/run-dead-man.ts";
import { readTmpfsFile, replaceTmpfsFile } from "./tmpfs-file.ts";

const version = 1;
const pathIn = (runDir: string) => join(runDir, "dead-man-settings");

export function saveSettings(settings: DeadManSettings): void {
  try {
    mkdirSync(settings.runDir, { recursive: true, mode: 0o700 });
    replaceTmpfsFile(pathIn(settings.runDir), { version, settings });
  } catch {
    // A full run directory is reported with the first heartbeat.
  }
}

export function lastSettings(runDir: string): DeadManSettings | undefined {
  const saved = readTmpfsFile(pathIn(runDir)) as { version?: unknown; settings?: DeadManSettings } | undefined;
  return saved?.version === version ? saved.settings : undefined;
}
