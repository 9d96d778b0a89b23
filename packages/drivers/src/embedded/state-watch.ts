/** Turns other processes' changes of the state file into lifecycle events. */
import { watch } from "node:fs";
import { basename, dirname } from "node:path";
import { WallTicks } from "@berth/runtime/clock/wall-ticks";
import { makeStateDirectory } from "@berth/runtime/state/state-directory";
import type { LifecycleEvent } from "../hypervisor.ts";
import type { EmbeddedDomain, EmbeddedState } from "./embedded-state.ts";
import { killedRunsPath } from "./killed-runs.ts";

/** Interval of the fallback poll, needed because the kernel drops file notifications when its queue overflows. */
const pollMs = 1_000;

export type KnownDomains = ReadonlyMap<string, EmbeddedDomain>;

export function knownDomains(state: EmbeddedState): Map<string, EmbeddedDomain> {
  return new Map(state.domains);
}

/** Also watches the kill file, and may call `onChange` spuriously. Returns a function that stops watching. */
export function watchStateFile(path: string, onChange: () => void): () => void {
  makeStateDirectory(path);
  const names = new Set([basename(path), basename(killedRunsPath(path))]);
  const watcher = watch(dirname(path), { persistent: false }, (_kind, name) => {
    if (name === null || names.has(name)) onChange();
  });
  // If the watched directory is removed, the poll continues and finds no guests.
  watcher.on("error", () => watcher.close());
  const ticks = new WallTicks(pollMs, onChange);
  return () => {
    ticks.stop();
    watcher.close();
  };
}

export function lifecycleDifferences(before: KnownDomains, after: KnownDomains): readonly LifecycleEvent[] {
  const names = new Set([...before.keys(), ...after.keys()]);
  return [...names].flatMap((name) => {
    const [was, is] = [before.get(name), after.get(name)];
    const uuid = (is ?? was)?.uuid;
    if (was === is || uuid === undefined) return [];
    return changesOf(was, is).map((change) => ({ domain: name, uuid, change }));
  });
}

function changesOf(was: EmbeddedDomain | undefined, is: EmbeddedDomain | undefined): LifecycleEvent["change"][] {
  const sameRun = was?.active !== undefined && is?.active !== undefined && was.run === is.run;
  const changes: LifecycleEvent["change"][] = [];
  if (is?.inactive !== undefined && is.inactive.xml !== was?.inactive?.xml) changes.push("defined");
  if (was?.active !== undefined && !sameRun) changes.push("stopped");
  if (is?.active !== undefined && !sameRun) changes.push("started");
  if (is?.active !== undefined && (sameRun ? was.state : "running") !== is.state)
    changes.push(is.state === "paused" ? "suspended" : "resumed");
  if (was?.inactive !== undefined && is?.inactive === undefined) changes.push("undefined");
  return changes;
}
