/** Gives the names of a deleted guest and of a reinstalled host to successors. */
import type { Machine } from "../host/machine.ts";
import { Prng } from "../time/prng.ts";
import type { DesiredGuest, Fleet } from "../world/fleet.ts";
import type { FleetSpec, GuestSpec } from "../world/fleet-spec.ts";
import type { Fault, FaultKind, FaultShapes } from "./faults.ts";
import { guestName } from "./injection.ts";

const pollMs = 500;
/** These faults assume that the machines keep their keys and their disks. */
const excludeReinstallation: readonly FaultKind[] = ["clone", "reset-quorum", "confirm-dead", "host-lost"];

export function withReusedNames(
  spec: FleetSpec,
  window: { readonly fromMs: number; readonly forMs: number },
): FleetSpec {
  const random = Prng.stream(spec.seed, "reused names");
  const anyMs = () => Math.round(window.fromMs + random.unit() * window.forMs);
  const guest = spec.guests.length;
  const reused: GuestSpec = {
    name: `reused${guest + 1}`,
    mode: "quorum",
    onIsolated: { kind: "pause" },
    keep: "longest_running",
    eligible: Array.from({ length: spec.hosts }, (_, node) => node),
    memoryMib: 1024,
    runsAlreadyOn: [],
  };
  let faults: Fault[] = [...spec.faults];
  const atMs = anyMs();
  if (random.chance(0.5)) faults.push({ atMs, kind: "stop", host: random.below(spec.hosts), guest });
  const restored = random.chance(0.5) && { restoredOn: random.below(spec.hosts) };
  faults.push({ atMs: atMs + 2_000, kind: "reuse-name", guest, forMs: 60_000, ...restored });
  if (spec.voters.length >= 3 && !faults.some(({ kind }) => excludeReinstallation.includes(kind))) {
    // A fleet survives only one empty disk, so the reinstallation takes the place of any other.
    faults = faults.filter(({ kind }) => kind !== "wipe-disk");
    const host = random.below(spec.hosts + spec.witnesses);
    faults.push({ atMs: anyMs(), kind: "wipe-disk", host, forMs: 5_000 + random.below(30_000), isReinstalled: true });
  }
  return { ...spec, guests: [...spec.guests, reused], faults: faults.sort((a, b) => a.atMs - b.atMs) };
}

/** Performs each step once its condition has held at three polls. The operator gives up after `forMs`. */
export function reuseName(fault: FaultShapes["reuse-name"], fleet: Fleet): void {
  const untilMs = fleet.queue.nowMs + fault.forMs;
  const steps = reuseSteps(fault, fleet);
  let step = steps.next();
  const poll = (held: number): void => {
    if (step.done === true || fleet.queue.nowMs > untilMs) return;
    const times = step.value() ? held + 1 : 0;
    if (times === 3) step = steps.next();
    fleet.queue.after(pollMs, poll, times % 3);
  };
  poll(0);
}

/** Follows `berth delete`, and then `berth new` or a restore and `berth import`. Yields each condition to wait for. */
function* reuseSteps({ guest, restoredOn }: FaultShapes["reuse-name"], fleet: Fleet): Generator<() => boolean> {
  const name = guestName(fleet, guest);
  const push = (text: string, change: Partial<DesiredGuest>) => {
    fleet.log("fleet", `policy ${text} ${name}`);
    Object.assign(fleet.desiredGuests[guest] ?? {}, change);
    fleet.spreadPolicy();
  };
  const hosts = () => fleet.members().filter(({ isHypervisor }) => isHypervisor);
  const everywhere = (holds: (machine: Machine) => boolean) => () =>
    hosts().every((machine) => answers(fleet, machine) && holds(machine));
  const promiseOn = ({ agent }: Machine) => agent?.policy?.find((promise) => promise.guest === name);
  const isGone = ({ hypervisor, disk }: Machine) =>
    !hypervisor.processes.has(name) && !disk.records.has(`owned/${name}`);

  push("deletes", { wanted: "down", isDeleted: true });
  yield everywhere((machine) => promiseOn(machine)?.isDeleted === true && isGone(machine));
  push("no longer names", { promised: false });
  yield everywhere((machine) => promiseOn(machine) === undefined);
  fleet.oracle.stops.deleted(name);
  fleet.oracle.cordons.deleted(name);
  const home = restoredOn === undefined ? undefined : fleet.machineAt(restoredOn);
  if (home !== undefined && fleet.restore(home, name)) {
    yield everywhere(({ agent }) => agent?.core.advertsOf(name).get(home.identity)?.state === "running");
  }
  push("promises another", { promised: true, wanted: "running", isDeleted: false });
}

function answers(fleet: Fleet, machine: Machine): boolean {
  const isConnected = fleet.reachedBy(machine).length === fleet.members().length - 1;
  return isConnected && machine.isResponsive && machine.hypervisor.libvirtdUp && !machine.isPolicyBroken;
}
