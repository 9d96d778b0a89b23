/**
 * Kills that wait for no other process. A dead-man must be able to end a guest while the agent that holds the state file's lock is
 * frozen, as a SIGKILL ends a QEMU without asking libvirtd. So a kill is one appended line, the name of the run, in a file
 * beside the state; each reader of the state counts such a run as stopped, whatever the state says.
 */
import { appendFileSync } from "node:fs";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { stopDomain } from "./domain-steps.ts";
import type { EmbeddedState } from "./embedded-state.ts";

export function killedRunsPath(statePath: string): string {
  return `${statePath}.kills`;
}

/** Ends a run for good. Throws what the file system throws. */
export function killRun(statePath: string, run: string): void {
  appendFileSync(killedRunsPath(statePath), `${run}\n`, { mode: 0o600 });
}

/** Takes the killed runs out of a state that was just read. */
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
