import type { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { type Fault, type FaultBody, type FaultKind, stopWaitMs } from "./faults.ts";

/**
 * Generates fault plans: which faults happen, when and for how long.
 *
 * Bugs are most likely near the protocol's thresholds (T_fence, T_fence + K, D_A), so a third of all durations lie
 * within a few percent of one. Faults overlap, and a quarter of them deliberately hit the same host as the previous
 * fault.
 */
export interface FaultTimes {
  readonly fenceMs: number;
  readonly killMs: number;
  readonly leaseMs: number;
  /** Whether the plan may include unkillable processes, because there is a watchdog device or a mutant needs them. */
  readonly unkillable: boolean;
}

interface GeneratorContext {
  readonly random: Prng;
  readonly spec: Omit<FleetSpec, "faults" | "tailMs">;
  readonly times: FaultTimes;
  readonly lastHost: number;
  /** The kinds of faults to generate, or undefined for all. */
  readonly kinds: readonly FaultKind[] | undefined;
}

const weights: readonly (readonly [FaultKind, number])[] = [
  ["partition", 10],
  ["one-way", 6],
  ["deaf", 4],
  ["mute", 4],
  ["outage", 3],
  ["weather", 6],
  ["delay", 6],
  ["agent-crash", 8],
  ["agent-stop", 8],
  ["deadman-stop", 3],
  ["agent-restart", 8],
  ["wipe-disk", 1],
  ["slow-disk", 3],
  ["power-loss", 8],
  ["fleet-power-cut", 2],
  ["freeze", 5],
  ["libvirtd-restart", 4],
  ["slow-hypervisor", 4],
  ["hang", 6],
  ["unkillable", 2],
  ["hand-start", 2],
  ["hand-resume", 3],
  ["policy", 3],
  ["class", 3],
  ["add-host", 1],
  ["replace-voter", 3],
  ["drain", 2],
  ["release", 5],
];

const weightSum = weights.reduce((sum, [, weight]) => sum + weight, 0);

export function generateFaults(
  context: Omit<GeneratorContext, "lastHost">,
  max: number,
  fromMs: number,
  windowMs: number,
): Fault[] {
  const { random, spec } = context;
  const faults: Fault[] = [];
  const count = 1 + random.below(max);
  let lastHost = random.below(spec.hosts);
  for (let i = 0; i < count; i++) {
    if (!random.chance(0.25)) lastHost = random.below(spec.hosts + spec.witnesses);
    const body = generateBody({ ...context, lastHost });
    if (body !== undefined) faults.push({ atMs: Math.round(fromMs + random.unit() * windowMs), ...body });
  }
  return withoutCollisions(faults.sort((a, b) => a.atMs - b.atMs));
}

export function randomDuration(random: Prng, times: FaultTimes): number {
  const { fenceMs, killMs, leaseMs } = times;
  if (random.chance(0.35)) {
    const edge = random.pick([fenceMs, fenceMs + killMs, leaseMs, fenceMs / 4, leaseMs + fenceMs]);
    return Math.round(edge * random.between(0.96, 1.04));
  }
  return Math.round(random.pick([0.1, 0.5, 1, 2, 4]) * fenceMs * random.between(0.5, 1.5));
}

function randomKind(random: Prng): FaultKind {
  let at = random.below(weightSum);
  for (const [kind, weight] of weights) {
    at -= weight;
    if (at < 0) return kind;
  }
  return "partition";
}

function generateBody(context: GeneratorContext): FaultBody | undefined {
  const { random, spec, times, lastHost: host } = context;
  const kind = context.kinds === undefined ? randomKind(random) : random.pick(context.kinds);
  const members = spec.hosts + spec.witnesses;
  const forMs = randomDuration(random, times);
  const guest = random.below(spec.guests.length);
  switch (kind) {
    case "partition":
      return members < 2 ? undefined : { kind, side: randomSide(random, members), forMs };
    case "one-way": {
      const to = random.below(members);
      return to === host ? undefined : { kind, from: host, to, forMs };
    }
    case "deaf":
    case "mute":
    case "agent-crash":
    case "agent-stop":
    case "deadman-stop":
    case "freeze":
    case "libvirtd-restart":
      return { kind, host, forMs };
    case "storage-cut":
      return { kind, hosts: [host], forMs };
    case "outage":
      return { kind, forMs };
    case "weather":
      return { kind, ...randomLinkQuality(random), forMs };
    case "delay":
      return { kind, host, outMs: random.pick([0, times.fenceMs * 0.9]), inMs: random.pick([0, 500, 4000]), forMs };
    case "agent-restart":
      return { kind, host };
    case "wipe-disk":
      return { kind, host, forMs };
    case "slow-disk":
      return { kind, host, slowMs: random.pick([50, 300, 2000]), forMs };
    case "power-loss":
      return { kind, host, forMs: forMs + random.pick([500, 5000, 20_000]) };
    case "fleet-power-cut":
      return { kind, forMs, staggerMs: random.pick([0, 500, 4000]) };
    case "slow-hypervisor":
      return { kind, host, factor: random.pick([3, 20, 100]), forMs };
    case "hang":
      return { kind, host, operation: random.pick(["start", "suspend", "resume", "destroy"] as const), forMs };
    case "unkillable":
      return times.unkillable ? { kind, host, guest } : undefined;
    case "hand-start":
    case "hand-save":
    case "hand-resume":
      return host < spec.hosts ? { kind, host, guest } : undefined;
    case "policy":
      return { kind, guest, wanted: random.pick(["running", "down"] as const) };
    case "mode":
      return { kind, guest, mode: random.pick(["quorum", "quorum", "gossip"] as const) };
    case "class":
      return { kind, guest, hosts: randomSide(random, spec.hosts + 1).filter((node) => node < spec.hosts) };
    case "add-host":
      return spec.spares > 0 ? { kind, host: members } : undefined;
    case "replace-voter":
      return generateReplacement(context, members);
    case "drain":
      return host < spec.hosts && spec.hosts > 1 ? { kind, host } : undefined;
    case "release":
      return spec.hosts > 1 ? { kind, guest, to: random.below(spec.hosts) } : undefined;
    default:
      return undefined;
  }
}

function randomLinkQuality(random: Prng): { loss: number; duplicate: number; late: number; lateMs: number } {
  return {
    loss: random.pick([0, 0.02, 0.1, 0.3]),
    duplicate: random.pick([0, 0.05, 0.5]),
    late: random.pick([0, 0.05, 0.3]),
    lateMs: random.pick([200, 1000, 4000]),
  };
}

function generateReplacement(context: GeneratorContext, members: number): FaultBody | undefined {
  const { random, spec } = context;
  const others: number[] = [];
  for (let node = 0; node < members + spec.spares; node++) if (!spec.voters.includes(node)) others.push(node);
  if (others.length === 0) return undefined;
  return { kind: "replace-voter", out: random.pick(spec.voters), by: random.pick(others) };
}

function randomSide(random: Prng, members: number): number[] {
  const side: number[] = [];
  for (let node = 0; node < members; node++) if (random.chance(0.5)) side.push(node);
  if (side.length === 0 || side.length === members) return [random.below(members)];
  return side;
}

/**
 * Removes faults that in combination violate the protocol's assumptions:
 * - The agent and the dead-man of one host are both stopped, which `withGuards` adds where a guard covers it.
 * - The dead-man is stopped while libvirt, the disk or the guests' storage keeps the agent from stopping a guest in
 *   time.
 * - A host wakes from suspension with an unkillable process.
 * - More than one disk is wiped, or voters are replaced more than twice.
 */
export function withoutCollisions(faults: readonly Fault[]): Fault[] {
  const kept: Fault[] = [];
  let wiped = 0;
  let replaced = 0;
  for (const fault of faults) {
    if (fault.kind === "wipe-disk" && wiped++ > 0) continue;
    if (fault.kind === "replace-voter" && replaced++ > 1) continue;
    if (fault.kind === "deadman-stop" && faults.some((other) => hindersAgentDuring(other, fault))) continue;
    if (fault.kind === "unkillable" && faults.some((other) => wakes(other, fault))) continue;
    kept.push(fault);
  }
  return kept;
}

function wakes(other: Fault, stuck: Fault & { host: number }): boolean {
  return other.kind === "freeze" && other.host === stuck.host && other.atMs + other.forMs > stuck.atMs;
}

/** Faults that keep an agent from pausing its guests in time, so that the dead-man must do it. */
const hindersAgent: ReadonlySet<FaultKind> = new Set([
  ...(["agent-crash", "agent-stop", "agent-stall", "planned-restart", "wipe-disk", "slow-disk"] as const),
  ...(["libvirtd-restart", "slow-hypervisor", "hang", "storage-cut"] as const),
]);

function hindersAgentDuring(other: Fault, deadman: Fault & { host: number; forMs: number }): boolean {
  if (!hindersAgent.has(other.kind) || !("forMs" in other) || other.forMs === undefined) return false;
  const isSameHost =
    "hosts" in other ? other.hosts.includes(deadman.host) : "host" in other && other.host === deadman.host;
  if (!isSameHost) return false;
  const margin = 1000;
  const endMs = other.atMs + other.forMs + (other.kind === "planned-restart" ? stopWaitMs : 0);
  return other.atMs < deadman.atMs + deadman.forMs + margin && deadman.atMs < endMs + margin;
}
