import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

/** In one fleet of six, a guest switches between gossip and quorum mode during a fault. Half of them switch back. */
export function withModeChange(spec: FleetSpec, times: FaultTimes): FleetSpec {
  const random = Prng.stream(spec.seed, "mode");
  const changed = random.below(spec.guests.length);
  const concurrent = spec.faults.length === 0 ? undefined : random.pick(spec.faults);
  const before = spec.guests[changed];
  if (!random.chance(1 / 6) || concurrent === undefined || before === undefined || before.runsAlreadyOn.length > 1)
    return spec;
  const forMs = "forMs" in concurrent ? (concurrent.forMs ?? 0) : times.fenceMs;
  const atMs = Math.round(concurrent.atMs - 4_000 + random.unit() * (4_000 + forMs));
  const other = before.mode === "gossip" ? "quorum" : "gossip";
  const faults: Fault[] = [{ atMs, kind: "mode", guest: changed, mode: other }];
  const laterMs = randomDuration(random, times) + 1_000;
  if (random.chance(0.5)) faults.push({ atMs: atMs + laterMs, kind: "mode", guest: changed, mode: before.mode });
  const guests = spec.guests.map((guest, index) => (index === changed ? { ...guest, changesMode: true } : guest));
  return { ...spec, guests, faults: [...spec.faults, ...faults].sort((a, b) => a.atMs - b.atMs) };
}
