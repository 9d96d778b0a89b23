import type { HostEvent, LockedDisk, StartAwaits } from "../../base/events.ts";
import type { HostId } from "../../base/types.ts";
import type { Unfenced } from "../../formats/run-id.ts";

interface Fields {
  startFailures: number;
  /** Why the last start on this host failed; cleared by a successful start. */
  startProblem: string | undefined;
  /** What the start waits for, if another host would have to wait too. */
  awaits: StartAwaits | undefined;
  lockedDisk: LockedDisk | undefined;
  takenFrom: HostId | undefined;
  /**
   * Former owners that the claim no longer names because they are fenced or off. Their locks may remain until the guest
   * has run here.
   */
  fencedOwners: readonly Unfenced[];
}

export type StartState = Readonly<Fields>;

export const initialStart: StartState = {
  startFailures: 0,
  startProblem: undefined,
  awaits: undefined,
  lockedDisk: undefined,
  takenFrom: undefined,
  fencedOwners: [],
};

/** Starts that failed under an earlier claim must not delay this one, or make it give the guest away. */
export function noteTakeover(g: Fields, from: HostId | undefined, fencedOwners: readonly Unfenced[]): void {
  g.startFailures = 0;
  g.awaits = undefined;
  g.takenFrom = from;
  g.fencedOwners = fencedOwners;
}

export function noteStartResult(
  g: Fields,
  { outcome, reason, awaits, lockedDisk }: Extract<HostEvent, { kind: "act-done" }>,
): void {
  g.awaits = awaits;
  g.lockedDisk = lockedDisk;
  if (awaits !== undefined) {
    g.startProblem = undefined;
    return;
  }
  g.startFailures = outcome === "failed" ? g.startFailures + 1 : 0;
  g.startProblem = outcome === "failed" ? (reason ?? "no reason given").replaceAll(/\s+/g, " ") : undefined;
}

export function forgetStartFailures(g: Fields): void {
  g.startFailures = 0;
}

/** Keeps only the former owners, whose locks may still be on the disks. */
export function forgetStarts(g: Fields): void {
  Object.assign(g, { ...initialStart, fencedOwners: g.fencedOwners });
}

export function noteStartBlocked(g: Fields, why: string): void {
  g.startProblem = why;
}

export function addFencedOwners(g: Fields, owners: readonly Unfenced[]): void {
  g.fencedOwners = [...g.fencedOwners, ...owners];
  g.startProblem = undefined;
}

export function forgetFencedOwners(g: Fields): void {
  g.fencedOwners = initialStart.fencedOwners;
}
