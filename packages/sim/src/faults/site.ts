import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import { type Fault, forEverMs } from "./faults.ts";

interface Window {
  readonly fromMs: number;
  readonly forMs: number;
}

/**
 * Takes the site down, and lets hosts compete for the maintenance slot. Half of the fleets keep their other faults. The
 * rest lose them, so that the oracle can demand a clean shutdown of every guest.
 */
export function withSiteShutdown(spec: FleetSpec, { fromMs, forMs }: Window): FleetSpec {
  const random = Prng.stream(spec.seed, "site");
  // Neither a long lease nor the slot survives a reset, and a clone would answer for a host that is off.
  const isOrderly = random.chance(0.5) || spec.faults.some(({ kind }) => kind === "reset-quorum" || kind === "clone");
  const members = Array.from({ length: spec.hosts + spec.witnesses }, (_, node) => node);
  const atMs = Math.round(isOrderly ? 3 * fromMs + 20_000 : fromMs + random.unit() * forMs);
  const runs = Array.from(
    { length: random.below(4) },
    (): Fault => ({
      kind: "maintain",
      host: random.pick(members),
      atMs: fromMs + random.pick([0, random.below(forMs)]),
      forMs: random.below(10_000),
    }),
  );
  const faults = [...runs, ...shutdownFaults(random, members, atMs)];
  if (!isOrderly) return { ...spec, faults: sorted([...spec.faults, ...faults]) };
  if (spec.voters.length > 1 && random.chance(0.3))
    faults.push({ kind: "power-loss", host: random.pick(members), atMs: fromMs, forMs: forEverMs });
  const guests = spec.guests.map((guest, index): GuestSpec => {
    const after = index > 0 && random.chance(0.4) ? [spec.guests[random.below(index)]?.name ?? ""] : undefined;
    const stopsInMs = random.pick([500, 3_000, 25_000]);
    return { ...guest, runsAlreadyOn: [], stopsInMs, promise: { ...guest.promise, ...(after && { after }) } };
  });
  return { ...spec, isOrderly, guests, faults: sorted(faults), last: [] };
}

function shutdownFaults(random: Prng, members: readonly number[], atMs: number): Fault[] {
  const forMs = random.pick([2_000, 20_000, 90_000]);
  const spreadMs = random.pick([1, 2_000, 40_000]);
  if (random.chance(0.5))
    return members.map((host) => ({ kind: "power-off", host, atMs: atMs + random.below(spreadMs), forMs }));
  const powersOff = random.chance(0.6);
  const senders = members.filter((host) => host === 0 || random.chance(0.5));
  return senders.map((host) => ({ kind: "fleet-shutdown", host, atMs: atMs + random.below(1_000), forMs, powersOff }));
}

function sorted(faults: Fault[]): Fault[] {
  return faults.sort((a, b) => a.atMs - b.atMs);
}
