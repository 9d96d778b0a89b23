/** Faults that get between a change of a guest's data and its state record. Each kind has its own random stream. */
import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import { type Fault, type FaultBody, forEverMs } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

interface RecordWindow {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
}

interface Draw {
  readonly random: Prng;
  readonly spec: FleetSpec;
  readonly times: FaultTimes;
  readonly guest: number;
  readonly atMs: number;
}

type Episode = (draw: Draw) => Fault[];

/** A host requests the records that it has missed every 30 s. */
const exchangeMs = 32_000;

/** Adds slow and failing record writes, handovers right after a firmware write, and changes behind a broken link. */
export function withRecordFaults(spec: FleetSpec, window: RecordWindow): FleetSpec {
  const random = Prng.stream(spec.seed, "records");
  const guests = spec.guests.map((guest): GuestSpec => {
    const writesAtShutdown = random.chance(0.5);
    return guest.data?.firmware === true ? { ...guest, data: { ...guest.data, writesAtShutdown } } : guest;
  });
  const fleet = withEpisodes({ ...spec, guests }, window, random, [hinderedWrites, handover, handover, brokenLink]);
  const guest = guests.findIndex(({ data }) => data?.firmware === true);
  if (spec.witnesses === 0 || spec.last === undefined || guest < 0 || !random.chance(0.7)) return fleet;
  // Only the witness hears of the last change, and then one of the two hosts is lost.
  const lost: FaultBody = { kind: "power-loss", host: random.below(spec.hosts), forMs: forEverMs };
  const edit: Fault = { atMs: 1_000, kind: "definition-edit", guest };
  return {
    ...fleet,
    last: [...linkDown(0, 0, 1, forEverMs), edit, { atMs: random.pick([3_000, exchangeMs]), ...lost }],
  };
}

/** Adds changes to guests that are off and overlays on other storage than their base. */
export function withOfflineChanges(spec: FleetSpec, window: RecordWindow): FleetSpec {
  return withEpisodes(spec, window, Prng.stream(spec.seed, "offline changes"), [changeWhileOff, overlayElsewhere]);
}

/** Adds copies of stopped guests' disks that are still running, or were given up, when the guest is to start again. */
export function withHalfCopies(spec: FleetSpec, window: RecordWindow): FleetSpec {
  return withEpisodes(spec, window, Prng.stream(spec.seed, "half copies"), [copyWhileOff]);
}

function withEpisodes(spec: FleetSpec, window: RecordWindow, random: Prng, episodes: readonly Episode[]): FleetSpec {
  const chosen = spec.guests.flatMap(({ data }, index) => (data === undefined ? [] : [index]));
  if (chosen.length === 0) return spec;
  const drawn = Array.from({ length: 1 + random.below(3) }, () => {
    const anyMs = window.fromMs + random.unit() * window.forMs;
    const nearMs = random.chance(0.5) && spec.faults.length > 0 ? random.pick(spec.faults).atMs : anyMs;
    const atMs = Math.max(0, Math.round(nearMs - random.between(0, 3_000)));
    return random.pick(episodes)({ random, spec, times: window.times, guest: random.pick(chosen), atMs });
  });
  return { ...spec, faults: [...spec.faults, ...drawn.flat()].sort((a, b) => a.atMs - b.atMs) };
}

export function hinderedWrites({ random, spec, times, atMs }: Draw): Fault[] {
  const host = random.below(spec.hosts + spec.witnesses);
  const hosts = random.chance(0.3) ? [host] : Array.from({ length: spec.hosts }, (_, node) => node);
  const forMs = 5_000 + randomDuration(random, times);
  if (random.chance(0.3)) return [{ atMs, kind: "failing-records", hosts, forMs }];
  const slow: Fault = { atMs, kind: "slow-records", hosts, slowMs: random.pick([1_000, 4_000, 8_000, 8_000]), forMs };
  // A slow voter's disk is outside the assumptions while the dead-man is stopped.
  const slowsVoter = random.chance(0.3) && !spec.faults.some(({ kind }) => kind === "deadman-stop");
  return slowsVoter ? [slow, { atMs, kind: "slow-disk", host, slowMs: random.pick([300, 2_000]), forMs }] : [slow];
}

function handover(draw: Draw): Fault[] {
  const { random, spec, atMs } = draw;
  const writers = spec.guests.flatMap(({ data }, index) => (data?.firmware === true ? [index] : []));
  const guest = writers.length === 0 ? draw.guest : random.pick(writers);
  const write: Fault = { atMs: atMs + 100, kind: "firmware-write", guest };
  const leaving = leave({ ...draw, guest, atMs: write.atMs + random.pick([0, 10, 500]) });
  return [...(random.chance(0.8) ? hinderedWrites(draw) : []), write, ...leaving];
}

/** An operator makes the guest stop, and perhaps start on another host. */
function leave({ random, spec, times, guest, atMs }: Draw): Fault[] {
  const host = random.pick(spec.guests[guest]?.eligible ?? [0]);
  const forMs = 5_000 + randomDuration(random, times);
  const stop: Fault = { atMs, kind: "stop", host, guest, endsMs: forMs };
  if (spec.hosts === 1) return [stop];
  const release: Fault = { atMs, kind: "release", guest, to: host };
  const drain: Fault[] = [
    { atMs, kind: "drain", host },
    { atMs: atMs + forMs + 5_000, kind: "undrain", host },
  ];
  return random.pick<Fault[]>([[release], [release], drain, [stop, ...drain]]);
}

export function brokenLink({ random, spec, times, guest, atMs }: Draw): Fault[] {
  const change: Fault = {
    atMs: atMs + Math.round(random.between(0, 5_000)),
    kind: random.pick(["definition-edit", "definition-edit", "firmware-write"] as const),
    guest,
  };
  if (spec.hosts < 2) return [change];
  const one = random.below(spec.hosts);
  const other = (one + 1 + random.below(spec.hosts - 1)) % spec.hosts;
  const forMs = random.pick([5_000, exchangeMs]) + randomDuration(random, times);
  return [...linkDown(atMs, one, other, forMs), change];
}

function linkDown(atMs: number, one: number, other: number, forMs: number): Fault[] {
  return [
    { atMs, kind: "one-way", from: one, to: other, forMs },
    { atMs, kind: "one-way", from: other, to: one, forMs },
  ];
}

function changeWhileOff({ random, spec, guest, atMs }: Draw): Fault[] {
  const hosts = spec.guests[guest]?.eligible ?? [0];
  return [
    { atMs, kind: "policy", guest, wanted: "down" },
    { atMs: atMs + 10_000, kind: "offline-change", guest, what: random.pick(["disk", "firmware"] as const) },
    { atMs: atMs + 20_000, kind: "class", guest, hosts: [random.pick(hosts)] },
    { atMs: atMs + 24_000, kind: "policy", guest, wanted: "running" },
  ];
}

function copyWhileOff({ random, times, guest, atMs }: Draw): Fault[] {
  const forMs = random.chance(0.3) ? forEverMs : 5_000 + randomDuration(random, times);
  return [
    { atMs, kind: "policy", guest, wanted: "down" },
    { atMs: atMs + 10_000, kind: "half-copy", guest, forMs },
    { atMs: atMs + 10_000 + random.pick([1, 500, 4_000]), kind: "policy", guest, wanted: "running" },
  ];
}

function overlayElsewhere(draw: Draw): Fault[] {
  const { random, guest, atMs } = draw;
  const snapshot: Fault = { atMs, kind: "snapshot", guest, on: random.pick(["shared", "shared", "local"] as const) };
  return [snapshot, ...leave({ ...draw, atMs: atMs + 2_000 })];
}
