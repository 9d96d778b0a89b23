import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { type Fault, type FaultBody, forEverMs } from "./faults.ts";

/** In half of all fleets, one host is lost for good after all other faults. Its guests must fail over promptly. */
export function withFinalFailure(spec: FleetSpec): FleetSpec {
  const random = Prng.stream(spec.seed, "last blow");
  if (spec.hosts < 2 || !random.chance(0.5)) return spec;
  const host = random.below(spec.hosts);
  const forMs = forEverMs;
  const partitioned: FaultBody = { kind: "partition", side: [host], forMs };
  const noStorage: FaultBody = { kind: "storage-cut", hosts: [host], forMs };
  const failures: readonly (readonly FaultBody[])[] = [
    [partitioned],
    [partitioned, noStorage],
    [noStorage, partitioned],
    [{ kind: "agent-stop", host, forMs }],
    [{ kind: "agent-crash", host, forMs }],
    [{ kind: "power-loss", host, forMs }],
  ];
  const laterMs = Math.round(random.unit() * 1_000);
  const last = random.pick(failures).map((body, index): Fault => ({ ...body, atMs: index * laterMs }));
  return { ...spec, last };
}
