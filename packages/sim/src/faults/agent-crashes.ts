/** Agents that crash together or repeatedly, and a switch whose ports return at different times. */
import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

interface Window {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
}

export function withAgentCrashes(spec: FleetSpec, { times, fromMs, forMs }: Window): FleetSpec {
  const random = Prng.stream(spec.seed, "agent crashes");
  const members = Array.from({ length: spec.hosts + spec.witnesses }, (_, node) => node);
  const leases = (most: number) => Math.round(random.unit() * most * times.fenceMs);
  // Most begin near another fault, so that fences, seals and claims meet a standby.
  const beginning = () =>
    spec.faults.length > 0 && random.chance(0.6)
      ? Math.max(fromMs, random.pick(spec.faults).atMs + leases(3) - times.fenceMs)
      : Math.round(fromMs + random.unit() * forMs);
  const allCrash = (atMs: number) =>
    members.map((host): Fault => ({ kind: "agent-crash", host, atMs: atMs + leases(0.1), forMs: 100 + leases(6) }));
  const crashLoop = (atMs: number) => {
    const [host, periodMs] = [random.pick(members), 200 + leases(0.5)];
    return Array.from({ length: 3 + random.below(10) }, (_, index): Fault => {
      return { kind: "agent-crash", host, atMs: atMs + index * periodMs, forMs: periodMs - 1 - random.below(150) };
    });
  };
  const guestCrashes = (atMs: number): Fault[] => [
    { kind: "agent-crash", host: random.below(spec.hosts), atMs, forMs: 10_000 + leases(5) },
    { kind: "guest-crash", guest: random.below(spec.guests.length), atMs: atMs + leases(1), forMs: 1 },
  ];
  const switchReboots = (atMs: number) => {
    const awayMs = times.fenceMs + randomDuration(random, times);
    return members.map((host): Fault => ({ kind: "partition", side: [host], atMs, forMs: awayMs + leases(3) }));
  };
  const kinds = [allCrash, allCrash, crashLoop, guestCrashes, switchReboots];
  const added = Array.from({ length: 1 + random.below(2) }, () => random.pick(kinds)(beginning())).flat();
  return { ...spec, faults: [...spec.faults, ...added].sort((a, b) => a.atMs - b.atMs) };
}
