import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "@berth/runtime/agent-error";
import { removeConversion } from "@berth/storage/ova";
import type { HostContext } from "../../core/host-context.ts";
import type { Service } from "../../core/service.ts";

const parentOf = (stateDir: string) => join(stateDir, "imports");

/** The name is short, because virt-v2v creates sockets in the directory. */
export function conversionDirectory(stateDir: string, jobId: string): string {
  return join(parentOf(stateDir), jobId.slice(0, 8));
}

/** Removes what a crash or a power cut has left. No conversion continues, and another host may have undone its job. */
export function conversionSweep({ home, eventLog }: Pick<HostContext, "home" | "eventLog">): Service {
  const parent = parentOf(home.stateDir);
  const report = (error: unknown) =>
    eventLog.write({ level: "warning", code: "JOB", text: `${parent} cannot be emptied: ${reasonOf(error)}` });
  return {
    start() {
      for (const name of existsSync(parent) ? readdirSync(parent) : [])
        removeConversion(join(parent, name)).catch(report);
    },
  };
}
