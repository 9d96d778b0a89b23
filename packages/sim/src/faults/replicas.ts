import type { MirrorSpec } from "../replicas/mirror.ts";
import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import { catchUpMs, hasOneWriter, isManualStart } from "./data.ts";
import { type Fault, type FaultBody, forEverMs } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

interface ReplicaWindow {
  readonly times: FaultTimes;
  readonly fromMs: number;
}

/**
 * Gives guests a replicated disk, and generates link failures, disk failures and `accept-data` from a separate random
 * stream. Each is close to another fault. Half of the link failures are followed by a fault on one of the two hosts,
 * which hits while a replica is being marked stale or resynced.
 */
export function withReplicas(spec: FleetSpec, { times, fromMs }: ReplicaWindow): FleetSpec {
  if (spec.hosts < 2 || spec.faults.some(({ kind }) => kind === "clone")) return spec;
  const random = Prng.stream(spec.seed, "replicas");
  const guests = spec.guests.map((guest, index): GuestSpec => {
    if (!hasOneWriter(spec, guest, index)) return guest;
    const data = { storage: "shared", firmware: guest.data?.firmware ?? false } as const;
    return { ...guest, data, replicas: randomPair(random, spec, guest) };
  });
  const chosen = guests.flatMap(({ replicas }, guest) => (replicas === undefined ? [] : [{ guest, ...replicas }]));
  if (chosen.length === 0) return spec;
  const faultTimesMs = [fromMs - 5_000, fromMs + 5_000, ...spec.faults.map(({ atMs }) => atMs)];
  const generated = Array.from({ length: 2 + random.below(8) }, (): Fault[] => {
    const { guest, nodes } = random.pick(chosen);
    const atMs = Math.max(
      0,
      Math.round(random.pick(faultTimesMs) - random.pick([500, 6_000, 15_000]) * random.between(-0.5, 1)),
    );
    const [host, forMs] = [random.pick(nodes), randomDuration(random, times)];
    if (random.chance(0.1)) return [{ atMs, kind: "accept-data", guest, host }];
    if (random.chance(0.15)) return [{ atMs, kind: "replica-fails", guest, host, forMs }];
    const cut: Fault = { atMs, kind: "link-cut", guest, forMs: random.chance(0.1) ? forEverMs : forMs };
    const laterMs = Math.round(random.pick([0, forMs]) + random.pick([600, 4_000]) * random.unit());
    return random.chance(0.5)
      ? [cut]
      : [cut, { atMs: atMs + laterMs, ...generateHostFault(random, guest, host, randomDuration(random, times)) }];
  });
  const replicated = chosen.map(({ guest }) => guest);
  const faults = [...spec.faults.filter((fault) => !isManualStart(fault, replicated)), ...generated.flat()];
  return { ...spec, guests, faults: faults.sort((a, b) => a.atMs - b.atMs), tailMs: spec.tailMs + catchUpMs };
}

function randomPair(random: Prng, { hosts }: FleetSpec, { eligible, runsAlreadyOn }: GuestSpec): MirrorSpec {
  const first = runsAlreadyOn[0] ?? random.pick(eligible);
  const others = eligible.filter((node) => node !== first);
  const second = others.length > 0 ? random.pick(others) : (first + 1) % hosts;
  return { nodes: [first, second], sharesNetwork: random.chance(0.5) };
}

function generateHostFault(random: Prng, guest: number, host: number, forMs: number): FaultBody {
  return random.pick<FaultBody>([
    { kind: "power-loss", host, forMs: forMs + 5_000 },
    { kind: "power-loss", host, forMs: forMs + 20_000 },
    { kind: "agent-restart", host },
    { kind: "mute", host, forMs },
    { kind: "release", guest, to: host },
    { kind: "move", guest, to: host },
  ]);
}
