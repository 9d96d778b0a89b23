import type { HoldSubject } from "@berth/claims";
import { Prng } from "../time/prng.ts";
import { type FleetSpec, nodeName } from "../world/fleet-spec.ts";
import type { Fault } from "./faults.ts";
import type { FaultTimes } from "./plan.ts";

/**
 * Each migration, hold or restart begins shortly before an existing fault, so that the fault hits one of its phases.
 */
export function withMaintenance(
  spec: FleetSpec,
  { times, fromMs }: { readonly times: FaultTimes; readonly fromMs: number },
): FleetSpec {
  const random = Prng.stream(spec.seed, "maintenance");
  const faultTimesMs = [fromMs + 5_000, ...spec.faults.map(({ atMs }) => atMs)];
  const at = (): number => Math.round(Math.max(fromMs, random.pick(faultTimesMs) - random.between(-500, 6_000)));
  const faults = Array.from({ length: 2 + random.below(10) }, (): Fault => {
    const guest = random.below(spec.guests.length);
    return random.chance(0.1)
      ? { atMs: at(), kind: "stay", guest }
      : { atMs: at(), kind: "move", guest, to: random.below(spec.hosts) };
  });
  // A host that resets the quorum cannot allow for a hold that it does not know, so an operator must end holds first.
  const holds = spec.faults.some(({ kind }) => kind === "reset-quorum") ? 0 : random.pick([0, 0, 1, 3]);
  for (let count = 0; count < holds; count++) faults.push(...generateHold(random, spec, at(), times));
  const restarts = spec.faults.some(({ kind }) => kind === "reset-quorum") ? 0 : random.pick([0, 0, 1, 2]);
  for (let count = 0; count < restarts; count++) faults.push(...generateRestarts(random, spec, at(), times));
  const guests = spec.guests.map((guest) => ({ ...guest, promise: { movable: true } }));
  return { ...spec, guests, faults: [...spec.faults, ...faults].sort((a, b) => a.atMs - b.atMs) };
}

/** Some agents return after their long lease has expired. */
function generateRestarts(random: Prng, spec: FleetSpec, atMs: number, { fenceMs }: FaultTimes): Fault[] {
  return Array.from({ length: random.pick([1, 1, 2, spec.hosts]) }, () => ({
    atMs: atMs + random.below(300),
    kind: "planned-restart",
    host: random.below(spec.hosts),
    forMs: Math.round(fenceMs * random.between(0.1, 6)),
    graceMs: 5 * fenceMs,
  }));
}

function generateHold(random: Prng, spec: FleetSpec, atMs: number, { fenceMs }: FaultTimes): Fault[] {
  const host = (): number => random.below(spec.hosts);
  const subject = random.pick<HoldSubject>([
    "fleet",
    "fleet",
    `host/${nodeName(spec, host())}`,
    `guest/${random.pick(spec.guests).name}`,
  ]);
  const forMs = Math.round(fenceMs * random.between(0.5, 12));
  const within = (): number => Math.round(atMs + random.unit() * forMs);
  const faults: Fault[] = [{ atMs, kind: "hold", host: host(), subject, forMs }];
  if (random.chance(0.5)) faults.push({ atMs: within(), kind: "hold", host: host(), subject, forMs: 0 });
  if (random.chance(0.2)) faults.push({ atMs: within(), kind: "reboot", host: host(), forMs: 15_000 });
  return faults;
}
