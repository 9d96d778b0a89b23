/**
 * Lock-free kills. The dead-man must be able to kill a guest while a frozen agent holds the state file's lock, just as
 * SIGKILL ends QEMU without libvirtd. A kill therefore appends the run's ID to a file next to the state file, and every
 * reader counts such a run as stopped, whatever the state file says.
 */
import { appendFileSync } from "node:fs";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { stopDomain } from "./domain-steps.ts";
import type { EmbeddedState } from "./embedded-state.ts";

export function killedRunsPath(statePath: string): string {
  return `${statePath}.kills`;
}

/** Ends a run permanently. File system errors propagate. */
export function killRun(statePath: string, run: string): void {
  appendFileSync(killedRunsPath(statePath), `${run}\n`, { mode: 0o600 });
}

export function applyKills(statePath: string, state: EmbeddedState): void {
  const killed = readKills(statePath);
  if (killed.size === 0) return;
  for (const domain of [...state.domains.values()]) {
    if (domain.run === undefined || !killed.has(domain.run)) continue;
    const stopped = stopDomain(domain);
    if (stopped === undefined) state.domains.delete(domain.name);
    else state.domains.set(domain.name, stopped);
  }
}

function readKills(statePath: string): ReadonlySet<string> {
  try {
    return new Set(readUtf8(killedRunsPath(statePath), "state").split("\n"));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return new Set();
    throw error;
  }
}
