/** Passes two names between guests with data: deletions that keep the disks, new guests, renames and rollbacks. */
import type { DataSpec } from "../data/guest-data.ts";
import type { Machine } from "../host/machine.ts";
import { Prng } from "../time/prng.ts";
import type { DesiredGuest, Fleet } from "../world/fleet.ts";
import { type FleetSpec, type GuestSpec, identityName } from "../world/fleet-spec.ts";
import { generateChange } from "./data.ts";
import type { Fault, FaultBody, FaultShapes } from "./faults.ts";
import { guestName } from "./injection.ts";
import { type FaultTimes, randomDuration } from "./plan.ts";
import { brokenLink, hinderedWrites } from "./records.ts";

type Assignment = FaultShapes["assign-names"]["guests"];

const pollMs = 250;
/** An operator waits this long for the guests to stop, and otherwise leaves them promised as down. */
const timeoutMs = 40_000;

export function withSuccession(
  spec: FleetSpec,
  { times, fromMs }: { readonly times: FaultTimes; readonly fromMs: number },
): FleetSpec {
  // Two machines with one name create records with identical versions.
  if (spec.faults.some(({ kind }) => kind === "clone")) return spec;
  const random = Prng.stream(spec.seed, "succession");
  const names = [spec.guests.length, spec.guests.length + 1] as const;
  const history: Assignment[] = [[0, null]];
  const faults: Fault[] = [];
  let atMs = fromMs;
  for (let steps = 2 + random.below(4); steps > 0; steps -= 1) {
    const last = history.at(-1) as Assignment;
    const gapMs = random.pick([3_000, 12_000, 20_000]);
    for (let count = random.below(4); count > 0; count -= 1) {
      const guest = names[last[1] !== null && (last[0] === null || random.chance(0.5)) ? 1 : 0];
      const move: FaultBody = { kind: random.pick(["release", "move"]), guest, to: random.below(spec.hosts) };
      const change = random.chance(0.3) ? move : generateChange(random, spec, guest, times);
      faults.push({ atMs: Math.round(atMs + gapMs * random.between(0.5, 1)), ...change });
    }
    atMs += gapMs;
    const guests = nextAssignment(random, history);
    history.push(guests);
    faults.push({ atMs, kind: "assign-names", guests, deletes: random.chance(0.7), forMs: timeoutMs });
    if (random.chance(0.5)) faults.push(...disturbance(random, spec, times, names[0], atMs));
  }
  const guests = Array.from({ length: guestCount(history) }, (): DataSpec => {
    const [storage, firmware] = [random.pick(["shared", "shared", "local"] as const), random.chance(0.6)];
    return { storage, firmware, writesAtShutdown: firmware && random.chance(0.5) };
  });
  const named = names.map(
    (index): GuestSpec => ({
      name: `name${index + 1}`,
      mode: "quorum",
      onIsolated: { kind: "pause" },
      keep: "longest_running",
      eligible: Array.from({ length: spec.hosts }, (_, node) => node),
      memoryMib: 1024,
      runsAlreadyOn: [],
      data: guests[0] as DataSpec,
      stopsInMs: 500,
      comesLater: index !== names[0],
      promise: { movable: true },
    }),
  );
  return {
    ...spec,
    guests: [...spec.guests, ...named],
    succession: { names, guests, firstStates: random.pick(["tag", "uuid", "disk"] as const) },
    faults: [...spec.faults, ...faults].sort((a, b) => a.atMs - b.atMs),
  };
}

function guestCount(history: readonly Assignment[]): number {
  return 1 + Math.max(...history.flat().map((guest) => guest ?? 0));
}

/** Draws a new guest for the first name, a rename or a rollback. */
function nextAssignment(random: Prng, history: readonly Assignment[]): Assignment {
  const [first, second] = history.at(-1) as Assignment;
  const added: Assignment = [guestCount(history), second];
  const earlier = history.filter((each) => each[0] !== first || each[1] !== second);
  const choices = [added, ...(first === null ? [added, added] : second === null ? [[null, first] as const] : [])];
  return earlier.length > 0 && random.chance(0.5) ? random.pick(earlier) : random.pick(choices);
}

/** The other faults of a fleet are over before most of its names have been reused. */
function disturbance(random: Prng, spec: FleetSpec, times: FaultTimes, guest: number, stepMs: number): Fault[] {
  const atMs = Math.round(stepMs + random.between(-2_000, 8_000));
  const [host, forMs] = [random.below(spec.hosts), randomDuration(random, times) + random.pick([0, 15_000])];
  const draw = { random, spec, times, guest, atMs };
  return random.pick<() => Fault[]>([
    () => hinderedWrites(draw),
    () => brokenLink(draw),
    () => [{ atMs, kind: "partition", side: [host], forMs }],
    () => [{ atMs, kind: "power-loss", host, forMs }],
    () => [{ atMs, kind: "power-loss", host, forMs }],
    () => [{ atMs, kind: "agent-crash", host, forMs }],
  ])();
}

/** Stops or deletes the guests that lose their names, and then promises the new ones. A later assignment ends the wait. */
export function assignNames(fault: FaultShapes["assign-names"], fleet: Fleet): void {
  const { spec, queue, oracle } = fleet;
  const next = fault.guests.map((guest) => (guest === null ? undefined : identityName(spec, guest)));
  const changes = (spec.succession?.names ?? []).flatMap((index, at) => {
    const desired = fleet.desiredGuests[index] as DesiredGuest;
    const name = guestName(fleet, index);
    const present = desired.promised ? (desired.identity ?? name) : undefined;
    desired.assignment = fault;
    return present === next[at] && desired.wanted === "running" ? [] : { desired, name, present, identity: next[at] };
  });
  for (const { desired, name, present } of changes.filter(({ desired }) => desired.promised)) {
    Object.assign(desired, { wanted: "down", isDeleted: fault.deletes && !next.includes(present) });
    fleet.log("fleet", `policy ${desired.isDeleted ? "deletes" : "stops"} ${name}`);
  }
  fleet.spreadPolicy();
  const untilMs = queue.nowMs + fault.forMs;
  const poll = (): void => {
    if (queue.nowMs > untilMs || changes.some(({ desired }) => desired.assignment !== fault)) return;
    if (!changes.every(({ name, identity }) => fleet.machines.every((machine) => hasEnded(machine, name, identity)))) {
      queue.after(pollMs, poll, undefined);
      return;
    }
    for (const { desired, name, identity } of changes) {
      Object.assign(desired, { promised: identity !== undefined, identity, wanted: "running", isDeleted: false });
      fleet.log("fleet", identity === undefined ? `policy drops ${name}` : `policy promises ${identity} as ${name}`);
      oracle.assigned(name, identity);
    }
    fleet.spreadPolicy();
  };
  queue.after(pollMs, poll, undefined);
}

/** Whether the machine neither runs the guest of a name nor is about to, so that the name can go to `next`. */
function hasEnded(machine: Machine, name: string, next: string | undefined): boolean {
  const { agent, hypervisor, disk, powered } = machine;
  if (hypervisor.processes.has(name) || hypervisor.isBusyWith(name) || agent?.core.guest(name)?.owned) return false;
  // A restarted agent would start the next guest under its old claim, which keeps the UUID of the last one.
  if (next !== undefined && powered && disk.records.has(`owned/${name}`)) return false;
  const isWanted = agent?.policy?.some(({ guest, wanted }) => guest === name && wanted !== "down") === true;
  return !(machine.isHypervisor && machine.isResponsive && isWanted);
}
