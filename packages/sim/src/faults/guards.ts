import { Prng } from "../time/prng.ts";
import { type FleetSpec, nodeCount } from "../world/fleet-spec.ts";
import { type Fault, forEverMs } from "./faults.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";

/**
 * Varies what guards the hosts, and in half of all fleets stops the agent and the dead-man of a host together
 * (protocol, step 27). Uses a separate random stream, so the other faults are unchanged.
 */
export function withGuards(spec: FleetSpec, window: { times: FaultTimes; fromMs: number; forMs: number }): FleetSpec {
  const random = Prng.stream(spec.seed, "guards");
  const has = (...kinds: Fault["kind"][]) => spec.faults.some(({ kind }) => kinds.includes(kind));
  // The guests of an unguarded host wait for it, and only its own incarnation can vouch for it.
  const isLasting =
    spec.last !== undefined || spec.faults.some((fault) => "forMs" in fault && fault.forMs === forEverMs);
  const hasPowerFence = random.chance(0.1);
  const mayBeUnguarded =
    !has("clone", "wipe-disk", "replace-voter", "reset-quorum") && (!isLasting || (hasPowerFence && !has("job")));
  const choices = [3_000, 3_000, 5_000, 12_000, ...(mayBeUnguarded ? (["unguarded", "unguarded"] as const) : [])];
  const differs = random.chance(0.4);
  const nodes = [...Array(nodeCount(spec)).keys()];
  const guards = Object.fromEntries(nodes.map((node) => [node, differs ? random.pick(choices) : 3_000]));
  const atMs = Math.round(window.fromMs + random.unit() * window.forMs);
  const hang: Fault = {
    atMs,
    kind: "both-stopped",
    host: random.below(spec.hosts),
    forMs: randomDuration(random, window.times),
  };
  // A suspended host's device does not run, and a mistaken operator replaces the guard.
  const mayHang = spec.isOrderly !== true && !has("freeze", "clone", "confirm-dead", "reset-quorum");
  const hangs = random.chance(0.5) && mayHang ? [hang] : [];
  const faults = [...spec.faults, ...hangs].sort((a, b) => a.atMs - b.atMs);
  return { ...spec, guards, faults, tailMs: spec.tailMs + 30_000, ...(hasPowerFence && { hasPowerFence }) };
}
