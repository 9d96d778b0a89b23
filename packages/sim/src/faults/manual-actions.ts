import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import { type Fault, forEverMs } from "./faults.ts";
import { type FaultTimes, randomDuration, withoutCollisions } from "./plan.ts";

/**
 * Operator actions outside `berth`: promises under class guards, guests that are removed from policy, added again or
 * renamed, virsh commands on any host, and a power cut after which one host's policy is unreadable or its disk is
 * empty.
 *
 * Uses a separate random stream, so the other faults are unchanged.
 */
interface Window {
  readonly times: FaultTimes;
  readonly fromMs: number;
  readonly forMs: number;
}

export function withManualActions(spec: FleetSpec, window: Window): FleetSpec {
  const random = Prng.stream(spec.seed, "people");
  const guarded = spec.guests.map((guest) => (random.chance(0.3) ? { ...guest, guarded: true } : guest));
  const at = (): number => Math.round(window.fromMs + random.unit() * window.forMs);
  const guest = random.below(guarded.length);
  const host = random.below(spec.hosts);
  const context: GeneratorContext = { spec: { ...spec, guests: guarded }, window, random, at, guest, host };
  const action = random.chance(0.5) ? random.pick(generators)(context) : {};
  const faults = [...spec.faults, ...(action.faults ?? [])].sort((a, b) => a.atMs - b.atMs);
  return { ...spec, guests: action.guests ?? guarded, faults: withoutCollisions(faults) };
}

interface GeneratorContext {
  readonly spec: FleetSpec;
  readonly window: Window;
  readonly random: Prng;
  readonly at: () => number;
  readonly guest: number;
  readonly host: number;
}

interface ManualAction {
  readonly faults?: readonly Fault[];
  readonly guests?: readonly GuestSpec[];
}

const generators: readonly ((context: GeneratorContext) => ManualAction)[] = [
  virshCommands,
  virshCommands,
  dropped,
  renamed,
  powerCutWithHostFault,
];

function virshCommands({ random, at, guest, spec }: GeneratorContext): ManualAction {
  const count = 1 + random.below(3);
  const kinds = ["hand-suspend", "hand-save", "hand-resume", "hand-start"] as const;
  const action = (): Fault => ({ atMs: at(), kind: random.pick(kinds), host: random.below(spec.hosts), guest });
  return { faults: Array.from({ length: count }, action) };
}

/** Removes a guest from policy. In two of three fleets it is added again. */
function dropped({ random, at, guest, window }: GeneratorContext): ManualAction {
  const atMs = at();
  const drop: Fault = { atMs, kind: "promise", guest, promised: false };
  if (random.chance(0.33)) return { faults: [drop] };
  const laterMs = randomDuration(random, window.times) + 3_000;
  return { faults: [drop, { atMs: atMs + laterMs, kind: "promise", guest, promised: true }] };
}

/** Renames a guest, or adds a second promise with the same UUID and disk. */
function renamed({ random, at, guest, spec }: GeneratorContext): ManualAction {
  const old = spec.guests[guest];
  if (old === undefined || old.mode === "gossip" || old.runsAlreadyOn.length > 0) return {};
  const to = spec.guests.length;
  const alias: GuestSpec = { ...old, name: `web${to + 1}`, twinOf: guest, comesLater: true };
  const change: Fault = random.chance(0.6)
    ? { atMs: at(), kind: "rename", guest, to }
    : { atMs: at(), kind: "promise", guest: to, promised: true };
  return { guests: [...spec.guests, alias], faults: [change] };
}

/** Policy stays intact in fleets with a gossip-mode guest, because that guest would wait for its former owner. */
function powerCutWithHostFault({ random, at, host, window, spec }: GeneratorContext): ManualAction {
  const atMs = at();
  const forMs = randomDuration(random, window.times) + 2_000;
  const cut: Fault = { atMs, kind: "fleet-power-cut", forMs, staggerMs: random.pick([0, 500, 4_000]) };
  const mayBreak = spec.guests.every(({ mode }) => mode === "quorum");
  const hostFault: Fault =
    mayBreak && random.chance(0.6)
      ? { atMs: atMs - 500, kind: "broken-policy", host, forMs: random.chance(0.7) ? forEverMs : forMs + 20_000 }
      : { atMs: atMs + 500, kind: "wipe-disk", host, forMs };
  return { faults: [cut, hostFault] };
}
