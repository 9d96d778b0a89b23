import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

export const runIfPinned = { kind: "pause", runsIfPinned: true } as const;

/** Sets `run_if_pinned` in place of `pause`, and binds about half of those guests to one host. */
export function withPinnedGuests(spec: FleetSpec): FleetSpec {
  const random = Prng.stream(spec.seed, "pins");
  const pinned = (guest: GuestSpec): GuestSpec => {
    const eligible = random.chance(0.5) ? guest.eligible.slice(0, 1) : guest.eligible;
    return guest.onIsolated.kind === "pause" ? { ...guest, eligible, onIsolated: runIfPinned } : guest;
  };
  return { ...spec, guests: spec.guests.map(pinned) };
}

/** Lets policy allow a pinned guest on another host, around the time at which its own host is cut off. */
export function withContestedPin(
  spec: FleetSpec,
  window: { readonly times: FaultTimes; readonly fromMs: number; readonly forMs: number },
): FleetSpec {
  const random = Prng.stream(spec.seed, "contested pin");
  const guest = spec.guests.findIndex(
    ({ onIsolated, eligible }) => "runsIfPinned" in onIsolated && eligible.length === 1,
  );
  const host = spec.guests[guest]?.eligible[0];
  if (host === undefined || spec.hosts < 2) return spec;
  const atMs = Math.round(window.fromMs + random.unit() * window.forMs);
  const other = (host + 1 + random.below(spec.hosts - 1)) % spec.hosts;
  const faults: Fault[] = [
    { kind: "partition", side: [host], atMs, forMs: window.times.leaseMs + randomDuration(random, window.times) },
    {
      kind: "class",
      guest,
      hosts: random.pick([[other], [host, other]]),
      atMs: atMs + Math.round(random.between(-2_000, 2_000)),
    },
  ];
  return { ...spec, faults: [...spec.faults, ...faults].sort((a, b) => a.atMs - b.atMs) };
}
