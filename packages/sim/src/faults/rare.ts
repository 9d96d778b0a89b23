import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { type FaultTimes, randomDuration, withoutCollisions } from "./plan.ts";

/**
 * Rare faults: an operator clones a host's disk, confirms a host as dead, or resets the quorum after a majority of the
 * voters is permanently lost. Each is within the protocol's assumptions, because what the operator confirms is true.
 *
 * They use a separate random stream, so all other fleets are unchanged.
 */
export type RareFault = "clone" | "confirm-dead" | "reset-quorum";

const shares: readonly (readonly [RareFault, number])[] = [
  ["clone", 0.06],
  ["confirm-dead", 0.08],
  ["reset-quorum", 0.06],
];

export interface RareWindow {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
  readonly always: boolean;
  /** @default a random one */
  readonly kind?: RareFault;
}

export function withRareFault(spec: FleetSpec, window: RareWindow): FleetSpec {
  const random = Prng.stream(spec.seed, "rare");
  const kind = window.kind ?? (window.always ? random.pick(shares)[0] : randomKind(random));
  switch (kind) {
    case "clone":
      return withClone(spec, window, random);
    case "confirm-dead":
      return withConfirmDead(spec, window, random);
    case "reset-quorum":
      return withReset(spec, window, random);
    case undefined:
      return spec;
  }
}

function randomKind(random: Prng): RareFault | undefined {
  let at = random.unit();
  for (const [kind, share] of shares) {
    at -= share;
    if (at < 0) return kind;
  }
  return undefined;
}

function randomTime(random: Prng, { fromMs, forMs }: RareWindow): number {
  return Math.round(fromMs + random.unit() * forMs);
}

/** In half of the fleets, the original has a fault while the clone is running. */
function withClone(spec: FleetSpec, window: RareWindow, random: Prng): FleetSpec {
  const host = spec.hosts + spec.witnesses + spec.spares;
  const of = random.below(spec.hosts);
  const atMs = randomTime(random, window);
  const forMs = randomDuration(random, window.times) + random.pick([0, 5_000, 30_000]);
  const faults: Fault[] = [{ atMs, kind: "clone", host, of, forMs, ...(random.chance(0.25) ? { blank: true } : {}) }];
  const originalFault = { atMs: atMs + Math.round(random.unit() * 2_000), forMs: randomDuration(random, window.times) };
  switch (random.below(6)) {
    case 0:
      faults.push({ ...originalFault, kind: "partition", side: [of] });
      break;
    case 1:
      faults.push({ ...originalFault, kind: "power-loss", host: of });
      break;
    case 2:
      faults.push({ ...originalFault, kind: "agent-crash", host: of });
      break;
  }
  return { ...added(spec, faults), spares: spec.spares + 1 };
}

function withConfirmDead(spec: FleetSpec, window: RareWindow, random: Prng): FleetSpec {
  if (spec.hosts < 2) return spec;
  const losses = spec.faults.filter((fault) => fault.kind === "power-loss");
  const generated: Fault = {
    atMs: randomTime(random, window),
    kind: "power-loss",
    host: random.below(spec.hosts),
    forMs: randomDuration(random, window.times) + 2_000,
  };
  const loss = losses.length > 0 ? random.pick(losses) : generated;
  const atMs = Math.round(loss.atMs + random.between(0.02, 0.98) * loss.forMs);
  const confirmation: Fault = { atMs, kind: "confirm-dead", host: loss.host };
  return added(spec, loss === generated ? [generated, confirmation] : [confirmation]);
}

/**
 * Permanently loses a majority of the voters, one after another, and has an operator reset the quorum from a surviving
 * voter. Skips fleets whose voters also change for another reason, where the operator would first have to find out who
 * the voters are.
 */
function withReset(spec: FleetSpec, window: RareWindow, random: Prng): FleetSpec {
  const changes = spec.faults.some(({ kind }) => kind === "replace-voter" || kind === "wipe-disk");
  if (changes || spec.voters.length < 3) return spec;
  const voters = shuffled(random, spec.voters);
  const dead = voters.slice(0, (spec.voters.length + 1) / 2);
  const [survivor] = voters.slice(dead.length);
  if (survivor === undefined) return spec;
  const members = Array.from({ length: spec.hosts + spec.witnesses }, (_, node) => node);
  const others = shuffled(
    random,
    members.filter((node) => node !== survivor && !dead.includes(node)),
  );
  const set = random.chance(0.5) && others.length >= 2 ? [survivor, ...others.slice(0, 2)] : [survivor];
  const lostMs = randomTime(random, window);
  const losses = dead.map((host, index): Fault => {
    const laterMs = index === 0 ? 0 : Math.round(random.unit() * 3_000);
    return { atMs: lostMs + laterMs, kind: "host-lost", host };
  });
  const atMs = lostMs + 3_000 + Math.round(random.unit() * 20_000);
  return added(spec, [...losses, { atMs, kind: "reset-quorum", host: survivor, voters: set, dead }]);
}

function added(spec: FleetSpec, faults: readonly Fault[]): FleetSpec {
  return { ...spec, faults: withoutCollisions([...spec.faults, ...faults].sort((a, b) => a.atMs - b.atMs)) };
}

function shuffled(random: Prng, list: readonly number[]): number[] {
  const left = [...list];
  return list.map(() => left.splice(random.below(left.length), 1)[0] ?? 0);
}
