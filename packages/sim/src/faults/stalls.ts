import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { type FaultTimes, randomDuration, withoutCollisions } from "./plan.ts";

/** Blocks UDP in a quarter of all fleets, and gives half of them faults that only the lease threads can survive. */
export function withStalls(spec: FleetSpec, window: { times: FaultTimes; fromMs: number; forMs: number }): FleetSpec {
  const random = Prng.stream(spec.seed, "stalls");
  const blocked = random.chance(0.25) ? { ...spec, blocksDatagrams: true } : spec;
  if (random.chance(0.5)) return blocked;
  const stalls = Array.from({ length: 1 + random.below(3) }, (): Fault => {
    // Half of the stalls start just before another fault, so that a fence or a seal hits a lease being extended.
    const other = spec.faults.length > 0 && random.chance(0.5) ? random.pick(spec.faults).atMs : undefined;
    const anyMs = window.fromMs + random.unit() * window.forMs;
    const atMs = other === undefined ? anyMs : Math.max(window.fromMs, other - random.unit() * window.times.fenceMs);
    return {
      kind: random.chance(0.7) ? "agent-stall" : "streams-lost",
      atMs: Math.round(atMs),
      host: random.below(spec.hosts + spec.witnesses),
      forMs: randomDuration(random, window.times),
    };
  });
  return { ...blocked, faults: withoutCollisions([...spec.faults, ...stalls].sort((a, b) => a.atMs - b.atMs)) };
}
