import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";

/** Adds a guest that runs before the fleet exists, on a host that is late, stalled or isolated before it is adopted. */
export function withTroubledAdoption(spec: FleetSpec, window: { readonly fromMs: number }): FleetSpec {
  const random = Prng.stream(spec.seed, "adoption");
  const host = random.below(spec.hosts);
  const guest: GuestSpec = {
    name: `adopted${spec.guests.length + 1}`,
    mode: "quorum",
    onIsolated: { kind: "pause" },
    keep: "longest_running",
    eligible: Array.from({ length: spec.hosts }, (_, node) => node),
    memoryMib: 1024,
    runsAlreadyOn: [host],
  };
  // Half of the hosts never report the guest. The others fall silent between their report and their claim.
  // A cloned host always reports it: nothing tells a clone from an original that no member has ever heard.
  const isCloned = spec.faults.some((fault) => fault.kind === "clone" && fault.of === host);
  const atMs = random.chance(0.5) && !isCloned ? 0 : Math.round(random.between(isCloned ? 2_000 : 1_000, 3_000));
  const forMs = Math.round(window.fromMs + random.between(0, 40_000));
  const fault = random.pick<Fault>([
    { kind: "agent-crash", host, atMs, forMs },
    { kind: "agent-stop", host, atMs, forMs },
    { kind: "partition", side: [host], atMs, forMs },
    { kind: "mute", host, atMs, forMs },
  ]);
  return { ...spec, guests: [...spec.guests, guest], faults: [fault, ...spec.faults].sort((a, b) => a.atMs - b.atMs) };
}
