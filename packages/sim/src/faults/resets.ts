/** What follows a quorum reset once the fleet has recovered: a second reset, or the return of a lost voter. */
import { Prng } from "../time/prng.ts";
import { type FleetSpec, nodeCount } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import { endOf } from "./faults.ts";

export function withEventsAfterReset(spec: FleetSpec): FleetSpec {
  const random = Prng.stream(spec.seed, "after reset");
  const reset = spec.faults.find((fault) => fault.kind === "reset-quorum");
  if (reset === undefined) return spec;
  const atMs = endOf(spec.faults, nodeCount(spec)) + spec.tailMs;
  const lost = spec.faults.flatMap((fault) => (fault.kind === "host-lost" ? fault.host : []));
  const others = [...Array(spec.hosts).keys()].filter((host) => host !== reset.host && !lost.includes(host));
  if (reset.voters.length === 1 && others.length > 0 && random.chance(0.6)) {
    const host = random.pick(others);
    const second: readonly Fault[] = [
      { atMs, kind: "host-lost", host: reset.host },
      { atMs: atMs + 5_000, kind: "reset-quorum", host, voters: [host], dead: [...lost, reset.host] },
    ];
    return { ...spec, faults: [...spec.faults, ...second] };
  }
  // Only one returns, because the lost voters together are still a quorum of the old configuration.
  const host = random.pick(reset.dead);
  const faults = spec.faults.map(
    (fault): Fault =>
      fault.kind === "host-lost" && fault.host === host
        ? { ...fault, kind: "power-loss", forMs: atMs - fault.atMs }
        : fault,
  );
  return { ...spec, faults };
}
