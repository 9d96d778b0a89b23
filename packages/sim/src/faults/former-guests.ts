import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";

/** Guests leave policy and usually return. Retention is so short that registers are deleted during other faults. */
export function withFormerGuests(
  spec: FleetSpec,
  window: { readonly fromMs: number; readonly forMs: number },
): FleetSpec {
  const random = Prng.stream(spec.seed, "former guests");
  const guests: GuestSpec[] = [...spec.guests];
  const faults: Fault[] = [...spec.faults];
  const eligible = Array.from({ length: spec.hosts }, (_, node) => node);
  for (let count = 1 + random.below(3); count > 0; count -= 1) {
    const guest = guests.length;
    guests.push({
      name: `old${guest + 1}`,
      mode: "quorum",
      onIsolated: { kind: "pause" },
      keep: "longest_running",
      eligible,
      memoryMib: 1024,
      runsAlreadyOn: [],
    });
    let atMs = window.fromMs;
    const after = (maxMs: number): number => {
      atMs += Math.round(random.unit() * maxMs);
      return atMs;
    };
    for (let cycles = 1 + random.below(2); cycles > 0; cycles -= 1) {
      faults.push({ atMs: after(window.forMs / 3), kind: "policy", guest, wanted: "down" });
      // Wait for the shutdown: a guest that leaves policy while running keeps running, and keeps its registers.
      atMs += 3_000;
      faults.push({ atMs: after(10_000), kind: "promise", guest, promised: false });
      if (random.chance(0.15)) break;
      // Hosts take about this long to forget the guest.
      atMs += 15_000;
      faults.push({ atMs: after(40_000), kind: "promise", guest, promised: true });
      faults.push({ atMs, kind: "policy", guest, wanted: "running" });
      atMs += 5_000;
    }
  }
  const settings = { ...spec.settings, retentionMs: random.pick([500, 2_000, 5_000]) };
  return { ...spec, guests, settings, faults: faults.sort((a, b) => a.atMs - b.atMs) };
}
