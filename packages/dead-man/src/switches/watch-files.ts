/** The files in which the agent tells the dead-man which switches of disks and firmware state to watch for. */
import { readdirSync, rmSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { SwitchWatch } from "@berth/claims";
import { readTmpfsFile, replaceTmpfsFile } from "../tmpfs-file.ts";

/** Has one file for each guest, named after its UUID. */
export function watchDirectory(runDir: string): string {
  return join(runDir, "switch-watches");
}

export function watchedUuids(runDir: string): readonly string[] {
  return readdirSync(watchDirectory(runDir)).filter((name) => !name.includes("."));
}

export function readWatch(runDir: string, uuid: string): SwitchWatch | undefined {
  const file = readTmpfsFile(join(watchDirectory(runDir), uuid)) as (SwitchWatch & { version: number }) | undefined;
  return file?.version === 1 ? file : undefined;
}

export function writeWatch(runDir: string, watch: SwitchWatch): void {
  replaceTmpfsFile(join(watchDirectory(runDir), watch.uuid), { ...watch, version: 1 });
}

export function removeWatch(runDir: string, uuid: string): void {
  rmSync(join(watchDirectory(runDir), uuid), { force: true });
}

/** Changes with every write to these local files, or to the files in these directories. Never rejects. */
export async function firmwareStamp(paths: readonly string[]): Promise<string> {
  const stampOf = async (path: string): Promise<string> => {
    const found = await stat(path, { bigint: true });
    if (!found.isDirectory()) return `${found.size}@${found.mtimeNs}`;
    const names = (await readdir(path)).filter((name) => !name.startsWith(".")).sort();
    return firmwareStamp(names.map((name) => join(path, name)));
  };
  return (await Promise.all(paths.map((path) => stampOf(path).catch(() => "")))).join();
}
