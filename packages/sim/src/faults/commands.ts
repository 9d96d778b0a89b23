/** Stops, starts, cordons, holds and mistaken fences, drawn in sequences because single commands rarely interact. */
import type { HoldSubject } from "@berth/claims";
import { Prng } from "../time/prng.ts";
import { type FleetSpec, idleGuests, nodeName } from "../world/fleet-spec.ts";
import { bulk, bulkMs, endOf, type Fault } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

interface CommandWindow {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
}

interface Draw {
  readonly random: Prng;
  readonly spec: FleetSpec;
  readonly times: FaultTimes;
  readonly guest: number;
  host(): number;
  /** Returns a later time with each call. */
  after(ms: number): number;
}

/** A fleet with hundreds of guests costs several times as much as another. */
const bulkShare = 0.06;

export function withCommands(spec: FleetSpec, window: CommandWindow): FleetSpec {
  const random = Prng.stream(spec.seed, "commands");
  const drawFrom = (fromMs: number): Draw => {
    let atMs = fromMs;
    const after = (ms: number): number => {
      atMs += ms;
      return Math.round(atMs);
    };
    const guest = random.below(spec.guests.length);
    return { random, spec, times: window.times, guest, host: () => random.below(spec.hosts), after };
  };
  const isBulk = random.chance(bulkShare) && spec.hosts > 1 && spec.hosts <= 5;
  if (isBulk) {
    // A host that resets the quorum cannot allow for a hold that it does not know.
    const holds = random.chance(0.5) && !spec.faults.some(({ kind }) => kind === "reset-quorum");
    const quietMs = Math.max(window.fromMs, endOf(spec.faults, spec.hosts)) + window.times.leaseMs;
    const faults = (holds ? holdsWhileAway : stopsWhileAway)(drawFrom(random.chance(0.7) ? quietMs : window.fromMs));
    const count = holds ? 100 + random.below(100) : bulk.guestsMax - random.below(60);
    return added({ ...spec, guests: [...spec.guests, ...idleGuests(count)] }, faults);
  }
  const faults = Array.from({ length: 1 + random.below(3) }, () => {
    const anyMs = window.fromMs + random.unit() * window.forMs;
    const nearMs = spec.faults.length > 0 && random.chance(0.6) ? random.pick(spec.faults).atMs : anyMs;
    const sequence = random.pick([stopAndStart, stopAndStart, lostStop, cordonedStop, cordon, mistakenFence]);
    return sequence(drawFrom(Math.max(window.fromMs, nearMs - random.between(-500, 3_000))));
  });
  return added(spec, faults.flat());
}

function stopAndStart({ random, times, guest, host, after }: Draw): Fault[] {
  return Array.from({ length: random.pick([1, 2, 2, 2, 3, 4]) }, (_, index): Fault => {
    const atMs = after(index === 0 ? 0 : random.chance(0.3) ? random.between(5, 1_500) : randomDuration(random, times));
    const stop = { atMs, kind: "stop", host: host(), guest } as const;
    if (index % 2 === 1 && random.chance(0.85)) return { ...stop, endsMs: 0 };
    return random.chance(0.35) ? { ...stop, endsMs: 1_000 + randomDuration(random, times) } : stop;
  });
}

/** A host accepts a stop just as it is cut off, and returns when the fleet has moved on. It may lose power meanwhile. */
function lostStop({ random, times, guest, host, after }: Draw): Fault[] {
  const cutOff = host();
  const forMs = Math.round(times.leaseMs * random.between(0.3, 2) + 10_000);
  const faults: Fault[] = [
    { atMs: after(0), kind: "stop", host: cutOff, guest },
    { atMs: after(random.pick([0, 0, 2, 10])), kind: "partition", side: [cutOff], forMs },
  ];
  if (random.chance(0.7))
    faults.push({ atMs: after(random.between(50, 5_000)), kind: "power-loss", host: cutOff, forMs });
  const startMs = after(random.between(0.5, 0.9) * forMs);
  return random.chance(0.7) ? [...faults, { atMs: startMs, kind: "stop", host: host(), guest, endsMs: 0 }] : faults;
}

function cordonedStop({ random, spec, times, guest, host, after }: Draw): Fault[] {
  const stop: Fault = { atMs: after(0), kind: "stop", host: host(), guest };
  const atMs = after(random.between(100, 8_000));
  const hosts = random.chance(0.6) ? (spec.guests[guest]?.eligible ?? []) : [host()];
  const cordons = hosts.map((each): Fault => ({ atMs, kind: "cordon", host: each }));
  return [stop, ...cordons, { ...stop, atMs: after(randomDuration(random, times)), host: host(), endsMs: 0 }];
}

function cordon({ random, times, host, after }: Draw): Fault[] {
  const begin = { atMs: after(0), kind: "cordon", host: host() } as const;
  if (random.chance(0.4)) return [begin];
  return [begin, { ...begin, kind: "uncordon", atMs: after(randomDuration(random, times)) }];
}

/** The operator's host may have lost only its own link to the host that it takes for dead. */
function mistakenFence({ random, spec, times, guest, host, after }: Draw): Fault[] {
  const members = spec.hosts + spec.witnesses;
  if (members < 2) return [];
  const alive = host();
  const on = (alive + 1 + random.below(members - 1)) % members;
  const cut = { atMs: after(0), forMs: randomDuration(random, times) };
  const cuts = random.pick<Fault[]>([
    [],
    [{ ...cut, kind: "one-way", from: alive, to: on }],
    [{ ...cut, kind: "one-way", from: on, to: alive }],
    [{ ...cut, kind: "streams-lost", host: alive }],
  ]);
  const mistake = { atMs: after(random.unit() * cut.forMs), kind: "mistaken-fence", host: alive, on } as const;
  return [...cuts, random.chance(0.5) ? mistake : { ...mistake, guest }];
}

/** A host misses the start of a stopped guest, and so many later stops and starts that no list remembers the first. */
function stopsWhileAway({ random, spec, guest, host, after }: Draw): Fault[] {
  const present = host();
  const away = (present + 1 + random.below(spec.hosts - 1)) % spec.hosts;
  return [
    { atMs: after(0), kind: "stop", host: present, guest },
    { atMs: after(random.between(2_000, 8_000)), kind: "power-loss", host: away, forMs: 2 * bulkMs + 6_000 },
    { atMs: after(1_000), kind: "stop", host: present, guest, endsMs: 0 },
    { atMs: after(1_000), kind: "bulk", host: present, command: "stop" },
    { atMs: after(bulkMs), kind: "bulk", host: present, command: "start" },
  ];
}

function holdsWhileAway({ random, spec, guest, host, after }: Draw): Fault[] {
  const present = host();
  const away = (present + 1 + random.below(spec.hosts - 1)) % spec.hosts;
  const subjects: HoldSubject[] = ["fleet", `host/${nodeName(spec, host())}`, `guest/${spec.guests[guest]?.name}`];
  const hold = { kind: "hold", host: present, subject: random.pick(subjects) } as const;
  return [
    { ...hold, atMs: after(0), forMs: 10_000 },
    { atMs: after(1_000), kind: "power-loss", host: away, forMs: bulkMs + 4_000 },
    { ...hold, atMs: after(1_000), forMs: 0 },
    { atMs: after(1_000), kind: "bulk", host: present, command: "hold" },
  ];
}

function added(spec: FleetSpec, faults: readonly Fault[]): FleetSpec {
  return { ...spec, faults: [...spec.faults, ...faults].sort((a, b) => a.atMs - b.atMs) };
}
