import type { Machine } from "../host/machine.ts";
import type { Fleet } from "../world/fleet.ts";
import type { GuestSpec } from "../world/fleet-spec.ts";
import { voterOf } from "./stored-identity.ts";

/** A change of voters is asked for every ten seconds, of another agent each time: in a calm fleet one of so many times is enough. */
const unheardMax = 4;

/**
 * Is the fleet whole again? Asked when the last fault is over and the bound has passed.
 *
 * Every guest that policy wants running, and that some host in good order may run, executes exactly once and exists
 * nowhere else, paused copies included. Every guest that policy wants down exists nowhere. Where no majority of voter
 * disks is left there is nothing to expect but safety. A suspended process that is stuck in the kernel keeps its guest: its owner can
 * neither resume it nor confirm it gone, and no other host may run it; then its owner must have said so.
 */
export function livenessViolation(fleet: Fleet): string[] {
  if (resetIsMissing(fleet)) return ["the new voter set that the operator asked for does not answer"];
  if (!hasQuorum(fleet)) return [];
  const missing: string[] = [];
  if (fleet.operator.unheard >= unheardMax)
    missing.push("the change of voters that the operator asks for does not happen");
  for (const [index, guest] of fleet.spec.guests.entries()) {
    const problem = lookAt(fleet, guest, index) ?? replicaProblem(fleet, guest, index);
    if (problem !== undefined) missing.push(problem);
  }
  return missing;
}

/** An operator asked for a new voter set, the host that was to found it is well, and there is none. */
function resetIsMissing(fleet: Fleet): boolean {
  const asked = fleet.spec.faults.some(
    (fault) => fault.kind === "reset-quorum" && fleet.machineAt(fault.host).answering,
  );
  return asked && !fleet.oracle.claims.wasReset;
}

function lookAt(fleet: Fleet, guest: GuestSpec, index: number): string | undefined {
  const wish = fleet.wishes[index];
  if (wish === undefined) return undefined;
  if (!wish.promised) return leftPaused(fleet, guest.name);
  // Of a guest and its twin one runs, and whichever it is has the UUID and the disk.
  const twin = twinOf(fleet.spec.guests, index);
  if (twin !== undefined && fleet.oracle.executions.copiesOf(twin.name).length === 1) return undefined;
  const holders = fleet.machines.filter((machine) => machine.hypervisor.processes.has(guest.name));
  const stuck = holders.some((machine) => machine.hypervisor.processes.get(guest.name)?.unkillable === true);
  const executing = fleet.oracle.executions.copiesOf(guest.name).map((copy) => fleet.machineAt(copy.node).name);
  const names = holders.map(({ name }) => name).join(" and ");
  if (wish.wanted === "down") {
    return holders.length === 0 || stuck ? undefined : `${guest.name} is wanted down and exists on ${names}`;
  }
  const eligible = fleet.machines.filter(
    (machine) => wish.eligible.includes(machine.node) && inGoodOrder(fleet, machine),
  );
  const data = fleet.oracle.data.get(guest.name);
  const peers = fleet.members().filter(({ answering }) => answering);
  const able = eligible.filter((machine) => fleet.oracle.canStartOn(guest.name, machine, peers));
  if (
    data?.isInWindow === true &&
    executing.length === 1 &&
    !stuck &&
    holders.every((each) => inGoodOrder(fleet, each))
  )
    return `${guest.name} executes on ${names}, and no majority has the record of its data`;
  if (able.length === 0) return holders.length === 0 ? unexplained(fleet, guest.name, eligible) : undefined;
  // Gossip mode has no fence: a copy that cannot be killed executes on beside the one that stays.
  if (stuck && wish.mode === "gossip") return undefined;
  if (executing.length === 0 && holders.some((machine) => isPausedByHand(machine, guest.name))) return undefined;
  if (executing.length === 0 && holders.some((machine) => keepsStuck(fleet, machine, guest.name))) return undefined;
  if (executing.length !== 1) {
    const where = executing.length === 0 ? "executes nowhere" : `executes on ${executing.join(" and ")}`;
    const could = able.map(({ name }) => name).join(", ");
    return `${guest.name} ${where}${names === "" ? "" : ` (exists on ${names})`}; ${could} could run it`;
  }
  return holders.length === 1 || stuck ? undefined : `${guest.name} executes on ${executing[0]} and exists on ${names}`;
}

function replicaProblem(fleet: Fleet, { name, replicas }: GuestSpec, index: number): string | undefined {
  const [copy] = fleet.oracle.executions.copiesOf(name);
  if (replicas === undefined || copy === undefined || copy.process.unkillable || fleet.wishes[index]?.promised !== true)
    return undefined;
  const isAttended = replicas.nodes.every((node) => fleet.machineAt(node).answering);
  return fleet.oracle.replicas.get(name)?.whatIsMissing(fleet.machineAt(copy.node), isAttended, fleet.queue.nowMs);
}

/** A guest that stays off for want of its data says why: its owner or a host that may run it names its obstacle, or the start that failed. */
function unexplained(fleet: Fleet, guest: string, eligible: readonly Machine[]): string | undefined {
  const owner = fleet.oracle.claims.owner(guest)?.value.owner;
  const asked = fleet.machines.filter((machine) => eligible.includes(machine) || machine.identity === owner);
  const reasons = asked.map(({ agent }) => agent?.core.guest(guest)?.reason ?? "");
  const isExplained = reasons.some((reason) =>
    /missing|data is on|out of date|only on|last start here failed/.test(reason),
  );
  return eligible.length === 0 || isExplained ? undefined : `${guest} stays off and says: ${reasons.join(" / ")}`;
}

/** A guest that policy no longer names goes on where it is: an owner that paused it for want of a lease resumes it. */
function leftPaused(fleet: Fleet, guest: string): string | undefined {
  const owner = fleet.oracle.claims.owner(guest)?.value.owner ?? "";
  const machine = fleet.machineNamed(owner);
  const process = machine?.hypervisor.processes.get(guest);
  if (machine === undefined || process === undefined || !inGoodOrder(fleet, machine)) return undefined;
  const isStill =
    process.paused && !process.pausedByHand && !process.unkillable && !process.isDying && !process.handMade;
  return isStill ? `${guest} is promised no more, and stays paused on ${owner}` : undefined;
}

/** What a person did with virsh stands. */
export function isPausedByHand(machine: Machine, guest: string): boolean {
  return machine.hypervisor.processes.get(guest)?.pausedByHand === true;
}

/** The guest under whose UUID and disk this one goes too, or the other way round. */
export function twinOf(guests: readonly GuestSpec[], index: number): GuestSpec | undefined {
  const other = guests[index]?.twinOf;
  return other === undefined ? guests.find((guest) => guest.twinOf === index) : guests[other];
}

/** The owner has a process that nothing moves any more, and has raised the alarm. */
function keepsStuck(fleet: Fleet, machine: Machine, guest: string): boolean {
  const unkillable = machine.hypervisor.processes.get(guest)?.unkillable === true;
  const owner = fleet.oracle.claims.owner(guest)?.value.owner;
  return unkillable && owner === machine.name && machine.agent?.stuck.has(guest) === true;
}

function inGoodOrder(fleet: Fleet, machine: Machine): boolean {
  return (
    machine.member &&
    machine.answering &&
    !machine.isPolicyBroken &&
    machine.isHypervisor &&
    !fleet.draining.has(machine.node)
  );
}

/** Whether a majority of the newest configuration's voter disks is still there and attended by an agent. */
export function hasQuorum(fleet: Fleet): boolean {
  const config = fleet.oracle.claims.latestConfig();
  return config !== undefined && votersThere(fleet).length > config.voters.length / 2;
}

/** The machines whose agents answer for a voter of the newest configuration. */
export function votersThere(fleet: Fleet): Machine[] {
  const config = fleet.oracle.claims.latestConfig();
  if (config === undefined) return [];
  // Once the set answers, a voter that has no copy of the registers yet knows nothing that could be lost or found.
  const isChanged = config.number > 1 && fleet.oracle.claims.activeNumber() >= config.number;
  return config.voters.flatMap(({ voter, host }) => {
    const machine = fleet.machineNamed(host);
    if (machine?.answering !== true || voterOf(machine) !== voter) return [];
    return !isChanged || fleet.oracle.claims.activeOf(voter) >= config.number ? [machine] : [];
  });
}
