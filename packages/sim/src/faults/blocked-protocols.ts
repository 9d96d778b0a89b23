/** Firewall mistakes that block TCP or UDP alone, and an operator who takes a host without TCP for dead. */
import { profiles, stuckMs } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import { responsiveVoters } from "../oracle/liveness.ts";
import { Prng } from "../time/prng.ts";
import type { Fleet } from "../world/fleet.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { type Fault, type FaultBody, forEverMs } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

interface Window {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
}

export function withBlockedProtocols(spec: FleetSpec, window: Window): FleetSpec {
  if (spec.hosts + spec.witnesses < 2) return spec;
  const random = Prng.stream(spec.seed, "blocked protocols");
  const blocks = Array.from({ length: 1 + random.below(3) }, () => randomBlock(spec, window, random));
  const mistakes = blocks.flatMap((block) => (block.protocol === "tcp" ? randomMistakes(spec, block, random) : []));
  const faults = [...spec.faults, ...blocks, ...mistakes].sort((a, b) => a.atMs - b.atMs);
  return { ...spec, faults, last: spec.last ?? randomFinalFailure(spec, random) };
}

type Block = Extract<Fault, { kind: "blocked" }>;

function randomBlock(spec: FleetSpec, { times, fromMs, forMs }: Window, random: Prng): Block {
  const members = spec.hosts + spec.witnesses;
  const host = random.below(members);
  const peer = (host + 1 + random.below(members - 1)) % members;
  return {
    kind: "blocked",
    atMs: Math.round(fromMs + random.unit() * forMs),
    protocol: random.chance(0.65) ? "tcp" : "udp",
    host,
    ...(random.chance(0.3) && { peer }),
    direction: random.pick(["both", "both", "in", "out"] as const),
    // A long block outlasts the time for which a lease thread covers a blocked main thread.
    forMs: random.chance(0.15) ? Math.round(stuckMs * random.between(1, 1.5)) : randomDuration(random, times),
  };
}

function randomMistakes(spec: FleetSpec, { host, atMs, forMs }: Block, random: Prng): Fault[] {
  const members = spec.hosts + spec.witnesses;
  return Array.from({ length: random.below(4) }, () => ({
    kind: "mistaken-confirm-dead",
    atMs: Math.round(atMs + random.unit() * forMs),
    host,
    on: (host + 1 + random.below(members - 1)) % members,
  }));
}

/** A host without TCP keeps its guests. They fail over once it also loses UDP or power. */
function randomFinalFailure(spec: FleetSpec, random: Prng): Fault[] {
  if (spec.hosts < 2) return [];
  const host = random.below(spec.hosts);
  const forMs = forEverMs;
  const block = (protocol: Block["protocol"], at = host): FaultBody => {
    return { kind: "blocked", protocol, host: at, direction: "both", forMs };
  };
  const off: FaultBody = { kind: "power-loss", host, forMs };
  const failures = [
    [block("tcp")],
    [block("tcp"), block("udp")],
    [block("tcp"), off],
    [block("udp", (host + 1) % spec.hosts), off],
  ];
  const laterMs = Math.round(random.unit() * 2 * profiles[spec.profile].fenceMs);
  return random.pick(failures).map((body, index) => ({ ...body, atMs: index * laterMs }));
}

/**
 * Whether the fleet can know that `host` is alive when an operator on `on` declares it dead: a majority has just
 * extended its lease, and `on` promptly reaches a majority. Otherwise the protocol has only the operator's word.
 */
export function canDisproveDeath(fleet: Fleet, host: Machine, on: Machine): boolean {
  const { claims, leases, outages } = fleet.oracle;
  const config = claims.latestConfig();
  if (config === undefined || config.number !== claims.activeNumber()) return false;
  const extendedMs = leases.extendedAtMs(host.name);
  const renewMs = Math.min(config.profile.renewMs, leases.extendedRenewMs(host.name));
  if (fleet.queue.nowMs - extendedMs > 1.5 * renewMs) return false;
  outages.sample();
  const isPrompt = (machine: Machine): boolean =>
    Math.max(outages.reach.of(machine).downMs, outages.host(machine).stalledMs) < extendedMs;
  const reached = responsiveVoters(fleet).filter((voter) => isPrompt(voter) && outages.reach.isLinked(on, voter));
  return isPrompt(on) && reached.length > config.voters.length / 2;
}

/** False if several machines have the host's identity, and a voter may have missed the recent renewals of one. */
export function areClonesHeard(fleet: Fleet, host: Machine): boolean {
  const clones = fleet.members().filter(({ identity }) => identity === host.identity);
  if (clones.length === 1) return true;
  const { outages } = fleet.oracle;
  outages.sample();
  const sinceMs = fleet.queue.nowMs - 3 * outages.profile.renewMs;
  const isSteady = (machine: Machine): boolean =>
    Math.max(outages.reach.of(machine).downMs, outages.host(machine).stalledMs) < sinceMs &&
    clones.every((clone) => outages.reach.isLinked(machine, clone));
  return outages.reach.of(host).lostMs < sinceMs && fleet.members().every(isSteady);
}
