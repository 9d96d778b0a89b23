import { readdirSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { AgentError } from "@berth/runtime/agent-error";
import { killIfDrained } from "@berth/runtime/process/drained-kill";
import { readAttribute } from "./kernel-files.ts";
import { probeName } from "./probe-process.ts";

/** The programs that write images. They outlive a killed agent unless systemd ends them. */
const writers = ["qemu-img", "nice", "sh", "cp", "blkdiscard", "setpriv"];
const exitTimeoutMs = 30_000;

/** Returns the processes of image tools that have all of these arguments, alone or in the description of an image. */
export function toolsWith(...args: readonly string[]): readonly number[] {
  return readdirSync("/proc")
    .map(Number)
    .filter((pid) => {
      if (!(pid > 0 && writers.includes(readAttribute(`/proc/${pid}/comm`) ?? ""))) return false;
      const given = readAttribute(`/proc/${pid}/cmdline`)?.split("\0") ?? [];
      const isGiven = (arg: string) =>
        given.some((word) => word === arg || (word.startsWith("json:") && word.includes(JSON.stringify(arg))));
      return !given.includes(probeName) && args.every(isGiven);
    });
}

/** Kills the image tools that work on a temporary file, and waits for their exit. Its name must be unique. */
export async function endToolsOn(draft: string): Promise<void> {
  const endMs = performance.now() + exitTimeoutMs;
  for (let pids = toolsWith(draft); pids.length > 0; pids = toolsWith(draft)) {
    if (performance.now() > endMs)
      throw new AgentError("OPERATION_FAILED", `process ${pids[0]} still writes to ${draft}; check that storage`);
    for (const pid of pids) killIfDrained(pid);
    await delay(50);
  }
}
