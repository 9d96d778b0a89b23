import { Prng } from "../time/prng.ts";
import type { FleetSpec } from "../world/fleet-spec.ts";
import { type Fault, forEverMs } from "./faults.ts";

/**
 * Adds a host that loses power permanently. Other faults end before liveness is checked; this one tests that the fleet
 * recovers without the host, and without any information that only that host has.
 *
 * Uses a separate random stream, so the other faults are unchanged. Fleets of fewer than three members are returned as
 * they are.
 */
export function withLostHost(spec: FleetSpec, fromMs: number, forMs: number): FleetSpec {
  const members = spec.hosts + spec.witnesses;
  if (members < 3) return spec;
  const random = Prng.stream(spec.seed, "lasting");
  const atMs = Math.round(fromMs + random.unit() * forMs);
  const lost: Fault = { kind: "power-loss", host: random.below(members), atMs, forMs: forEverMs };
  return { ...spec, faults: [...spec.faults, lost].sort((a, b) => a.atMs - b.atMs) };
}
