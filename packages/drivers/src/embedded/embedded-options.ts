import { dirname, join } from "node:path";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { readUtf8 } from "@berth/runtime/state/read-file";

/** Simulation options of the embedded hypervisor, stored in `embedded-options.json` next to its state file. */
export interface EmbeddedOptions {
  /** Duration of a start; a real guest takes several hundred milliseconds. @default 0 */
  readonly startMs: number;
  /** Whether to record when each guest executed (`execution-journal.ts`). @default false */
  readonly journal: boolean;
}

export function embeddedOptionsPath(statePath: string): string {
  return join(dirname(statePath), "embedded-options.json");
}

/** @throws AgentError STATE_FILE_CORRUPT if the file exists but cannot be read or parsed */
export function readEmbeddedOptions(statePath: string): EmbeddedOptions {
  const path = embeddedOptionsPath(statePath);
  const defaults: EmbeddedOptions = { startMs: 0, journal: false };
  try {
    return { ...defaults, ...(JSON.parse(readUtf8(path, "state")) as Partial<EmbeddedOptions>) };
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return defaults;
    throw new AgentError("STATE_FILE_CORRUPT", `${path} cannot be read: ${reasonOf(error)}`, { cause: error });
  }
}
