/** Agents that stay down while other faults come and go, and hosts with too little memory for every failover. */
import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import { endOf, type Fault } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

interface Window {
  readonly times: FaultTimes;
  readonly fromMs: number;
}

interface Draw {
  readonly spec: FleetSpec;
  readonly random: Prng;
  readonly times: FaultTimes;
  readonly atMs: number;
  /** The host whose agent is down, and another member if there is one. */
  readonly host: number;
  readonly peer: number;
}

/** The oracle checks a standby's decision only after the fleet has been quiet for this long, in addition to D_A. */
const quietMs = 16_000;

const peerFaults: readonly ((draw: Draw) => Fault)[] = [
  ({ peer, atMs, random, times }) => ({ kind: "partition", side: [peer], atMs, forMs: longerThanGrant(random, times) }),
  ({ peer, atMs, random, times }) => ({ kind: "partition", side: [peer], atMs, forMs: randomDuration(random, times) }),
  ({ peer, atMs, random, times }) => ({ kind: "agent-stop", host: peer, atMs, forMs: longerThanGrant(random, times) }),
  ({ peer, atMs, random, times }) => ({ kind: "power-loss", host: peer, atMs, forMs: longerThanGrant(random, times) }),
  ({ peer, atMs, random, times }) => ({ kind: "agent-crash", host: peer, atMs, forMs: randomDuration(random, times) }),
  ({ spec, random, atMs, host }) => ({ kind: "class", guest: randomGuest(spec, random), hosts: [host], atMs }),
  ({ spec, random, atMs }) => ({ kind: "guest-crash", guest: randomGuest(spec, random), atMs, forMs: 1 }),
];

/**
 * One agent stays down, after a crash or a restart that fails, through up to four further faults in a row. In half of
 * all fleets a guest then stops, and the agent stays down until the outcome is due.
 */
export function withLastingStandby(spec: FleetSpec, { times, fromMs }: Window): FleetSpec {
  const random = Prng.stream(spec.seed, "lasting standby");
  const members = Array.from({ length: spec.hosts + spec.witnesses }, (_, node) => node);
  const host = random.below(spec.hosts);
  const others = members.length === 1 ? members : members.filter((node) => node !== host);
  // Most of the ordinary faults would cost the lease, so the agent often ends only after them.
  const beginMs = random.chance(0.6) ? endOf(spec.faults, members.length) + 3 * times.leaseMs : 0;
  const downMs = Math.max(beginMs, fromMs + random.below(times.fenceMs));
  const faults: Fault[] = [];
  let atMs = downMs + times.fenceMs;
  for (let left = 1 + random.below(4); left > 0; left--) {
    const fault = random.pick(peerFaults)({ spec, random, times, atMs, host, peer: random.pick(others) });
    faults.push(fault);
    atMs = endOf([fault], members.length) + randomDuration(random, times);
  }
  const renamed = random.chance(0.2) ? withDiskOfAnother(spec, random, downMs + random.below(atMs - downMs)) : spec;
  if (random.chance(0.5)) {
    atMs += times.leaseMs + quietMs;
    faults.push({ kind: "guest-crash", guest: randomGuest(spec, random), atMs, forMs: 1 });
    atMs += times.fenceMs + times.leaseMs + 2 * quietMs;
  }
  const restart = { kind: "planned-restart", graceMs: 2 * times.fenceMs, fails: true } as const;
  const failing = random.chance(0.3) ? members : [host];
  const lasting = { atMs: downMs, forMs: atMs - downMs };
  if (random.chance(0.6)) faults.push({ kind: "agent-crash", host, ...lasting });
  else faults.push(...failing.map((node) => ({ ...restart, host: node, ...lasting })));
  const isForced = random.chance(0.5);
  const earlier = renamed.faults.map((fault) =>
    fault.kind === "replace-voter" || fault.kind === "change-profile" ? { ...fault, isForced } : fault,
  );
  return { ...renamed, faults: [...earlier, ...faults].sort((a, b) => a.atMs - b.atMs) };
}

/** Policy gives a guest's disk to a new guest. The simulator has no hot-plug, so the former guest leaves policy. */
function withDiskOfAnother(spec: FleetSpec, random: Prng, atMs: number): FleetSpec {
  const guest = randomGuest(spec, random);
  const former = spec.guests[guest];
  const isPlain = former?.mode === "quorum" && former.changesMode !== true && former.runsAlreadyOn.length === 0;
  const isInvolved = spec.faults.some((fault) => "guest" in fault && fault.guest === guest);
  if (!isPlain || isInvolved || former.data !== undefined || former.comesLater === true || former.isIdle === true)
    return spec;
  if (spec.guests.some(({ twinOf, promise }) => twinOf !== undefined || promise?.after !== undefined)) return spec;
  const to = spec.guests.length;
  const next: GuestSpec = { ...former, name: `heir${to + 1}`, twinOf: guest, comesLater: true };
  return { ...spec, guests: [...spec.guests, next], faults: [...spec.faults, { kind: "rename", guest, to, atMs }] };
}

/** The guests differ in size, and the hosts together have little more memory than all guests need. */
export function withScarceMemory(spec: FleetSpec): FleetSpec {
  const random = Prng.stream(spec.seed, "scarce memory");
  const sizesGib = spec.guests.map(() => random.pick([1, 1, 2, 4]));
  const guests = spec.guests.map((guest, index) =>
    guest.isIdle === true ? guest : { ...guest, memoryMib: 1024 * (sizesGib[guest.twinOf ?? index] ?? 1) },
  );
  const neededGib = guests.flatMap(({ isIdle, memoryMib }) => (isIdle === true ? [] : memoryMib / 1024));
  const shareGib = Math.ceil(neededGib.reduce((sum, each) => sum + each, 0) / spec.hosts);
  return { ...spec, guests, memoryGib: Math.max(shareGib, ...neededGib) + random.below(3) };
}

/** Idle guests come last, and no host may run them. */
function randomGuest({ guests }: FleetSpec, random: Prng): number {
  return random.below(guests.filter(({ isIdle }) => isIdle !== true).length);
}

function longerThanGrant(random: Prng, { leaseMs, fenceMs }: FaultTimes): number {
  return leaseMs + random.below(2 * fenceMs);
}
