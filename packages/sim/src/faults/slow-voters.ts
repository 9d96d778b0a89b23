/** Hosts that become slow just when another fails, and stay slow. The failover must finish all the same. */
import { Prng } from "../time/prng.ts";
import { type FleetSpec, nodeCount } from "../world/fleet-spec.ts";
import { type Fault, forEverMs } from "./faults.ts";

export function withSlowVoters(spec: FleetSpec): FleetSpec {
  if (spec.hosts < 2) return spec;
  const random = Prng.stream(spec.seed, "slow voters");
  const lasting = { atMs: 0, forMs: forEverMs };
  const failure = spec.last ?? [{ ...lasting, kind: "power-loss", host: random.below(spec.hosts) }];
  const [slowMs, requestMs] = [random.pick([300, 1_000, 2_000]), random.pick([30, 100, 300])];
  const [isDisk, share] = [random.chance(0.6), random.pick([0.6, 1, 1])];
  // Any machine may have become a voter by then.
  const hosts = [...Array(nodeCount(spec)).keys()].filter(() => random.chance(share));
  const slowness = hosts.map(
    (host): Fault =>
      isDisk ? { ...lasting, kind: "slow-disk", host, slowMs } : { ...lasting, kind: "slow-requests", host, requestMs },
  );
  return { ...spec, last: [...slowness, ...failure] };
}
