/** The operations that a host performs for only a limited number of guests at a time. */
export type BatchKind = "claiming" | "starting";

/** One guest's contribution to the `LocalState` counters of the same names. */
export type Counted = Readonly<Record<"load" | "memoryPendingKib" | "memoryPromisedKib" | BatchKind, number>>;

export const counterNames = ["load", "memoryPendingKib", "memoryPromisedKib", "claiming", "starting"] as const;

interface Fields {
  counted: Counted;
}

export type CountersState = Readonly<Fields>;

export const initialCounters: CountersState = {
  counted: { load: 0, memoryPendingKib: 0, memoryPromisedKib: 0, claiming: 0, starting: 0 },
};

/** Replaces the guest's contribution to the host's `totals`. */
export function recount(g: Fields, current: Counted, totals: Record<keyof Counted, number>): void {
  if (current.load === 0 && current.starting === 0 && g.counted === initialCounters.counted) return;
  const changed = counterNames.filter((name) => current[name] !== g.counted[name]);
  for (const name of changed) totals[name] += current[name] - g.counted[name];
  if (changed.length > 0) g.counted = current;
}
