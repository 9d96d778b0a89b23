/**
 * Notices when `deploy/examples/backup/backup-guests` is about to back a guest up, because libvirt allows only one
 * backup at a time. Operators have installed copies of that script, so it cannot be taught to ask.
 */
import { readdirSync, readlinkSync } from "node:fs";
import { basename } from "node:path";
import type { GuestId } from "@berth/claims";
import { runTool, withToolSupervisor } from "@berth/storage";
import { attempt, readAttribute } from "@berth/storage/kernel-files";

const scriptName = "backup-guests";
const defaultMinutes = "1380";

/** Returns a function that is cheap enough to be called ten times a second. */
export function watchReleasedScript(guest: GuestId): () => Promise<boolean> {
  let others = new Set<string>();
  const asked = new Set<string>();
  return async () => {
    const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
    // The script enters each guest's directory in a subshell, which has its name from the start.
    others = new Set(pids.filter((pid) => others.has(pid) || readAttribute(`/proc/${pid}/comm`) !== scriptName));
    for (const pid of pids.filter((each) => !others.has(each) && !asked.has(each))) {
      if (basename(attempt(() => readlinkSync(`/proc/${pid}/cwd`)) ?? "") !== guest) continue;
      asked.add(pid);
      if (await isDue(pid)) return true;
    }
    return false;
  };
}

/** Its timer runs hourly, and a run that finds nothing due must not cancel a long backup. */
async function isDue(pid: string): Promise<boolean> {
  const minutes = /\0(\d+)\0?$/.exec(readAttribute(`/proc/${pid}/cmdline`) ?? "")?.[1] ?? defaultMinutes;
  const command = ["find", `/proc/${pid}/cwd/`, "-maxdepth", "1", "-name", "last", "-mmin", `-${minutes}`] as const;
  return withToolSupervisor(undefined, () => runTool(command)).then(
    (found) => found === "",
    () => false,
  );
}
