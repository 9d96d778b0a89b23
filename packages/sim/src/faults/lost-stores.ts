import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";

export const storeFailoverMs = 15_000;

/** Cuts hosts off from storage for about as long as a storage failover takes: one host, two in sequence, or all. */
export function withLostStores(spec: FleetSpec, window: { readonly fromMs: number }): FleetSpec {
  // Skip fleets with a cloned host, because disk fencing under the original's name does not fence the clone.
  if (spec.faults.some(({ kind }) => kind === "clone")) return spec;
  const random = Prng.stream(spec.seed, "lost stores");
  // Start the cut ahead of another fault, so that the guests' freeze often coincides with it.
  const faultMs = random.pick([window.fromMs, ...spec.faults.map(({ atMs }) => atMs)]);
  const atMs = Math.round(Math.max(window.fromMs, faultMs - storeFailoverMs * random.between(1, 2)));
  const cut = (host: number, fromMs: number, min: number, max: number): Fault => {
    const forMs = Math.round(storeFailoverMs * random.between(min, max));
    return { atMs: fromMs, kind: "storage-cut", hosts: [host], forMs };
  };
  const host = random.below(spec.hosts);
  const cuts = random.pick([
    () => [cut(host, atMs, 1, 5)],
    () => [cut(host, atMs, 2, 4), cut((host + 1) % spec.hosts, atMs + 2 * storeFailoverMs, 0.5, 3)],
    () => Array.from({ length: spec.hosts }, (_, each) => cut(each, atMs, 2, 3.5)),
  ])();
  const faults = [...spec.faults, ...cuts].sort((a, b) => a.atMs - b.atMs);
  // A host that failed to start a guest avoids it for a minute.
  return { ...spec, faults, settings: { ...spec.settings, storeFailoverMs }, tailMs: spec.tailMs + 60_000 };
}
