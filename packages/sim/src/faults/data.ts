import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import { type Fault, type FaultBody, forEverMs } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

interface DataWindow {
  readonly times: FaultTimes;
  readonly fromMs: number;
}

/** A host that failed to start a guest avoids it for a minute, and a missed record is requested every 30 s. */
export const catchUpMs = 90_000;

/**
 * Gives guests data, and generates snapshots, disk moves, firmware writes, stale copies and missing prerequisites from
 * a separate random stream. Most are scheduled shortly before another fault, so that the fault hits while the record is
 * being replicated.
 */
export function withData(spec: FleetSpec, window: DataWindow, includesRenamed: boolean): FleetSpec {
  // Skip fleets with a cloned host, because two machines with one name create records with identical versions.
  if (spec.faults.some(({ kind }) => kind === "clone")) return spec;
  const random = Prng.stream(spec.seed, "data");
  const guests = spec.guests.map((guest, index): GuestSpec => {
    const data = { storage: random.pick(["shared", "shared", "local"] as const), firmware: random.chance(0.5) };
    const isRenamed = spec.faults.some((fault) => fault.kind === "rename" && [fault.guest, fault.to].includes(index));
    const isAllowed = includesRenamed && isRenamed && guest.changesMode !== true;
    return isAllowed || hasOneWriter(spec, guest, index) ? { ...guest, data } : guest;
  });
  const chosen = guests.flatMap(({ data }, index) => (data === undefined ? [] : [index]));
  if (chosen.length === 0) return spec;
  const faultTimesMs = [window.fromMs + 5_000, ...spec.faults.map(({ atMs }) => atMs)];
  const changes = Array.from({ length: 2 + random.below(10) }, (): Fault => {
    const atMs = Math.round(random.pick(faultTimesMs) - random.pick([30, 500, 6_000]) * random.between(-0.5, 1));
    return { atMs: Math.max(0, atMs), ...generateChange(random, spec, random.pick(chosen), window.times) };
  });
  const faults = [
    ...spec.faults.filter((fault) => !isManualStart(fault, chosen)),
    ...changes,
    ...generateEarlyFaults(random, spec, window),
  ];
  return { ...spec, guests, faults: faults.sort((a, b) => a.atMs - b.atMs), tailMs: spec.tailMs + catchUpMs };
}

/** Data tests exclude these: the simulator lacks the hook that checks a manual start, and no resume is checked. */
export function isManualStart(fault: Fault, guests: readonly number[]): boolean {
  return (fault.kind === "hand-start" || fault.kind === "hand-resume") && guests.includes(fault.guest);
}

/** Gossip mode, duplicates and renames give up the single writer, and with it the start from the last written state. */
export function hasOneWriter({ guests }: FleetSpec, guest: GuestSpec, index: number): boolean {
  const hasAlias = guest.twinOf !== undefined || guests.some(({ twinOf }) => twinOf === index);
  return guest.mode === "quorum" && guest.changesMode !== true && guest.runsAlreadyOn.length < 2 && !hasAlias;
}

export function generateChange(random: Prng, { hosts }: FleetSpec, guest: number, times: FaultTimes): FaultBody {
  const host = random.below(hosts);
  const forMs = random.chance(0.4) ? forEverMs : randomDuration(random, times);
  return random.pick<FaultBody>([
    { kind: "snapshot", guest },
    { kind: "snapshot", guest },
    { kind: "disk-move", guest, to: "shared" },
    { kind: "disk-move", guest, to: "local" },
    { kind: "firmware-write", guest },
    { kind: "stale-copy", guest, host, forMs },
    { kind: "lacks", guest, host, forMs },
  ]);
}

/** The first start uses data that no record describes yet, and no other fault comes so early. */
function generateEarlyFaults(random: Prng, { hosts, faults }: FleetSpec, { times }: DataWindow): Fault[] {
  if (!random.chance(0.4) || faults.some(({ kind }) => kind === "deadman-stop")) return [];
  const host = random.below(hosts);
  const atMs = Math.round(times.leaseMs + random.between(0, 2_000));
  const forMs = randomDuration(random, times);
  return [
    { atMs: atMs - 500, kind: "slow-disk", host, slowMs: random.pick([0, 300]), forMs: 3_000 },
    { atMs, kind: "agent-restart", host },
    {
      atMs: atMs + Math.round(random.between(0, 1_500)),
      kind: random.pick(["power-loss", "mute"] as const),
      host,
      forMs,
    },
  ];
}
