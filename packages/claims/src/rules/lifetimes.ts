/**
 * Decides what ends with a host or a guest. State is stored under names, and names are used again, so each kind of
 * state has a row here. The package's README explains the rows, and `test/repo/lifetimes.test.ts` assigns each store
 * to one.
 */
import type { FleetHost, HostId, HostIdentity } from "../base/types.ts";

/** `removal`: the member list no longer has the name. `replacement`: another installation has it. */
export type HostEnding = "removal" | "replacement";

/**
 * - `abandonment`: no policy promises the guest, and no host owns it any more. That is no deletion.
 * - `deletion`: policy has promised the guest as deleted, and it is off. A rollback can still bring it back.
 * - `disk deletion`: its disks are gone too.
 * - `succession`: policy gives a deleted guest's name to another guest, or to a copy that already runs.
 */
export type GuestEnding = "abandonment" | "deletion" | "disk deletion" | "succession";

/** A row without endings outlives the name, and ends only by rules of its own. */
export const hostLifetimes = {
  adverts: ["removal", "replacement"],
  reports: ["removal", "replacement"],
  "stored orders": ["removal", "replacement"],
  "restart announcement": ["replacement"],
  // The replaced machine may still run these domains, and no lease stops them.
  "unclaimed domains": ["removal"],
  connections: [],
  "own state": [],
  "leases and fences": [],
  "host holds": [],
  "maintenance slot": [],
  revocations: [],
} as const satisfies Record<string, readonly HostEnding[]>;

export const guestLifetimes = {
  "promised name": ["abandonment", "deletion"],
  failures: ["deletion"],
  "accepted data": ["deletion"],
  // The next five rows survive the deletion itself, so that a rollback brings the guest back as it was.
  stop: ["disk deletion", "succession"],
  "guest hold": ["succession"],
  placement: ["succession"],
  "state record": ["disk deletion"],
  "firmware files": ["succession"],
  definition: [],
  "claims and epochs": [],
  pins: [],
  "disk ownership": [],
  "work in progress": [],
  history: [],
} as const satisfies Record<string, readonly GuestEnding[]>;

export type NamedState = keyof typeof hostLifetimes | keyof typeof guestLifetimes;
export type Ending = HostEnding | GuestEnding;

const lifetimes: Readonly<Record<NamedState, readonly Ending[]>> = { ...hostLifetimes, ...guestLifetimes };

export function endsWith(state: NamedState, ending: Ending | undefined): boolean {
  return ending !== undefined && lifetimes[state].includes(ending);
}

/** A host that rotates its key keeps its store, and one that loses its store keeps its key. Both remain that host. */
export function isReplaced(before: HostIdentity | undefined, after: HostIdentity | undefined): boolean {
  return before !== undefined && after !== undefined && before.key !== after.key && before.store !== after.store;
}

/** Compares two member lists, which need not be consecutive: a host that was away receives only the newest. */
export function hostEndings(before: readonly FleetHost[], after: readonly FleetHost[]): Map<HostId, HostEnding> {
  const current = new Map(after.map(({ host, identity }) => [host, identity]));
  const endings = new Map<HostId, HostEnding>();
  for (const { host, identity } of before) {
    if (!current.has(host)) endings.set(host, "removal");
    else if (isReplaced(identity, current.get(host))) endings.set(host, "replacement");
  }
  return endings;
}
