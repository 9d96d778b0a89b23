import { type DurableRecord, decodeRegister } from "@berth/claims";
import { pinOf } from "@berth/claims/testing";
import type { Machine } from "../host/machine.ts";
import type { Fleet } from "../world/fleet.ts";
import type { GuestSpec } from "../world/fleet-spec.ts";
import { memoryLeftKib } from "./host-memory.ts";
import { voterOf } from "./stored-identity.ts";

/** The limit in a healthy fleet. A voter change is requested every ten seconds, from a different agent each time. */
const voterChangeRequestsMax = 4;

/**
 * Returns the liveness problems that remain after the last fault is over and the recovery time has passed.
 *
 * A guest that policy wants running, and that some healthy host may run, must execute exactly once and have no other
 * copy, paused or not. A guest that policy wants down, or that is stopped, must have no copy. Without a majority of the
 * voters' disks only safety is expected. A suspended process that is stuck in the kernel blocks its guest, because the
 * owner can neither resume it nor confirm it gone, and no other host may run it. In that case the owner must have
 * raised an alarm.
 */
export function livenessViolation(fleet: Fleet): string[] {
  if (resetIsMissing(fleet)) return ["the quorum reset that the operator requested has not happened"];
  if (!hasQuorum(fleet)) return [];
  const missing = formerAdverts(fleet);
  if (fleet.operator.unheard >= voterChangeRequestsMax)
    missing.push("the change of voters that the operator requested has not happened");
  for (const [index, guest] of fleet.spec.guests.entries()) {
    const problem = checkGuest(fleet, guest, index) ?? replicaProblem(fleet, guest, index);
    if (problem !== undefined) missing.push(problem);
  }
  return missing;
}

function formerAdverts({ machines, keys }: Fleet): string[] {
  return machines.flatMap((machine) => {
    const entries = machine.isResponsive ? machine.agent?.core.gossipEntries(machine.now()) : [];
    const former = entries?.find(({ entry }) => keys.hasFormerKey(entry));
    return former === undefined ? [] : `${machine.name} keeps the adverts of the replaced ${former.entry.origin}`;
  });
}

function resetIsMissing(fleet: Fleet): boolean {
  const asked = fleet.spec.faults.some(
    (fault) => fault.kind === "reset-quorum" && fleet.machineAt(fault.host).isResponsive,
  );
  return asked && !fleet.oracle.claims.wasReset;
}

function checkGuest(fleet: Fleet, guest: GuestSpec, index: number): string | undefined {
  const desired = fleet.desiredGuests[index];
  if (desired === undefined) return undefined;
  if (!desired.promised) return leftPaused(fleet, guest.name);
  if (runsUnderFormerName(fleet, guest.name)) return undefined;
  // Of two guests with the same UUID and disk, only one runs, and either is acceptable.
  const alias = aliasOf(fleet.spec.guests, index);
  if (alias !== undefined && fleet.oracle.executions.copiesOf(alias.name).length === 1) return undefined;
  if (alias !== undefined && fleet.machines.some((machine) => hasReportedStuck(fleet, machine, alias.name)))
    return undefined;
  if (alias !== undefined && isLockedByManualCopy(fleet, [guest, alias])) return undefined;
  const holders = fleet.machines.filter((machine) => machine.hypervisor.processes.has(guest.name));
  const stuck = holders.some((machine) => machine.hypervisor.processes.get(guest.name)?.unkillable === true);
  const executing = fleet.oracle.executions.copiesOf(guest.name).map((copy) => fleet.machineAt(copy.node).name);
  const names = holders.map(({ name }) => name).join(" and ");
  if (desired.wanted === "down") {
    return holders.length === 0 || stuck ? undefined : `${guest.name} should be down but exists on ${names}`;
  }
  const { stops, cordons } = fleet.oracle;
  if (stops.isStopped(guest.name))
    return holders.length === 0 || stuck ? undefined : `${guest.name} is stopped but exists on ${names}`;
  if (holders.length === 0 && stops.mayBeStopped(guest.name)) return undefined;
  if (executing.length === 0 && awaitsLostHost(fleet, guest.name)) return undefined;
  const eligible = fleet.machines.filter(
    (machine) =>
      desired.eligible.includes(machine.node) && isHealthy(fleet, machine) && !cordons.keepsFrom(machine, guest.name),
  );
  const data = fleet.oracle.data.get(guest.name);
  const peers = fleet.members().filter(({ isResponsive: answering }) => answering);
  const able = eligible.filter((machine) => fleet.oracle.canStartOn(guest.name, machine, peers));
  if (data?.isInWindow === true && executing.length === 1 && !stuck && holders.every((each) => isHealthy(fleet, each)))
    return `${guest.name} executes on ${names}, and no majority has the record of its data`;
  const lacksMemory = able.length > 0 && !able.some((machine) => hasMemoryFor(fleet, machine, guest));
  // A copy that an operator has started on a host that may not run the guest stays suspended there.
  if (lacksMemory && executing.length === 0 && !holders.some((machine) => eligible.includes(machine))) return undefined;
  if (able.length === 0) return holders.length === 0 ? unexplained(fleet, guest.name, eligible) : undefined;
  // Gossip mode has no fencing, so an unkillable copy keeps executing beside the surviving one.
  if (stuck && desired.mode === "gossip") return undefined;
  if (executing.length === 0 && holders.some((machine) => isPausedManually(machine, guest.name))) return undefined;
  if (executing.length === 0 && holders.some((machine) => hasReportedStuck(fleet, machine, guest.name)))
    return undefined;
  if (executing.length === 2 && holders.some((machine) => isStuckManualCopy(machine, guest.name))) return undefined;
  if (executing.length !== 1) {
    const where = executing.length === 0 ? "executes nowhere" : `executes on ${executing.join(" and ")}`;
    const could = able.map(({ name }) => name).join(", ");
    return `${guest.name} ${where}${names === "" ? "" : ` (exists on ${names})`}; ${could} could run it`;
  }
  return holders.length === 1 || stuck ? undefined : `${guest.name} executes on ${executing[0]} and exists on ${names}`;
}

/** A host that was behind in policy has started the guest before its rename, and keeps it until it is stopped. */
export function runsUnderFormerName({ data, oracle }: Fleet, name: string): boolean {
  const others = data.isReused(name) ? data.reusedNames.filter((other) => other !== name) : [];
  return others.some((other) =>
    oracle.executions.copiesOf(other).some(({ node }) => data.on(node, other) === oracle.data.get(name)?.data),
  );
}

export function hasMemoryFor(fleet: Fleet, machine: Machine, { name, memoryMib }: GuestSpec): boolean {
  return memoryLeftKib(fleet, machine, name) >= memoryMib * 1024;
}

/** A guest that was never claimed may wait for a host that is gone for good, if the other hosts name that host. */
export function awaitsLostHost(fleet: Fleet, guest: string): boolean {
  if (isPinnedToLostMachine(fleet, guest)) return true;
  const { epoch = 0 } = fleet.oracle.claims.owner(guest)?.value ?? {};
  const { faults, guests } = fleet.spec;
  const isRestored = faults.some((fault) => "restoredOn" in fault && guests[fault.guest]?.name === guest);
  if (epoch > 0 && !isRestored) return false;
  // A voter serves no first claim of a guest that a silent machine with the claimant's name ran in gossip mode.
  const changesMode = guests.some(({ name, changesMode }) => name === guest && changesMode === true);
  if (changesMode && fleet.clones.some(({ powered }) => !powered)) return true;
  return fleet.members().some(({ agent }) => {
    const awaited = fleet.machineNamed(agent?.core.guest(guest)?.awaitedHost ?? "");
    return awaited !== undefined && !awaited.isResponsive;
  });
}

/** A pin waits for its machine or for an operator. A reader must respect it even if only one voter has it. */
function isPinnedToLostMachine({ machines, spec }: Fleet, guest: string): boolean {
  const alias =
    aliasOf(
      spec.guests,
      spec.guests.findIndex(({ name }) => name === guest),
    )?.name ?? guest;
  const lost = machines
    .filter((machine) => !machine.isResponsive || machine.isPolicyBroken)
    .map(({ name }) => pinOf(name));
  return machines.some(
    ({ disk, isResponsive }) =>
      isResponsive &&
      [guest, alias].some((name) => {
        const record = disk.records.get(`voter-register/${name}`) as DurableRecord | undefined;
        const value = record?.kind === "voter-register" ? record.value?.value : undefined;
        return value !== undefined && lost.includes(decodeRegister(name, value).run.pin ?? "");
      }),
  );
}

function replicaProblem(fleet: Fleet, { name, replicas }: GuestSpec, index: number): string | undefined {
  const [copy] = fleet.oracle.executions.copiesOf(name);
  if (
    replicas === undefined ||
    copy === undefined ||
    copy.process.unkillable ||
    fleet.desiredGuests[index]?.promised !== true
  )
    return undefined;
  // Rejoining may discard data, so an agent does it only for a guest that its policy promises.
  const hosts = replicas.nodes.map((node) => fleet.machineAt(node));
  const isAttended = hosts.every(({ isResponsive, isPolicyBroken }) => isResponsive && !isPolicyBroken);
  return fleet.oracle.replicas.get(name)?.livenessViolation(fleet.machineAt(copy.node), isAttended, fleet.queue.nowMs);
}

/** If a guest stays off for lack of its data, its owner or an eligible host must name the obstacle or failed start. */
function unexplained(fleet: Fleet, guest: string, eligible: readonly Machine[]): string | undefined {
  const owner = fleet.oracle.claims.owner(guest)?.value.owner;
  const asked = fleet.machines.filter((machine) => eligible.includes(machine) || machine.identity === owner);
  const views = asked.map(({ agent }) => agent?.core.guest(guest));
  const reasons = views.map((view) => view?.reason ?? "");
  const isExplained = views.some((view) =>
    ["START_OBSTACLE", "START_FAILED", "MEMORY_SHORT"].includes(view?.reasonCode ?? ""),
  );
  return eligible.length === 0 || isExplained
    ? undefined
    : `${guest} stays off without an explanation; reported reasons: ${reasons.join(" / ")}`;
}

/** A guest removed from policy must keep running: an owner that paused it for lack of a lease must resume it. */
function leftPaused(fleet: Fleet, guest: string): string | undefined {
  const owner = fleet.oracle.claims.owner(guest)?.value.owner ?? "";
  const machine = fleet.machineNamed(owner);
  const process = machine?.hypervisor.processes.get(guest);
  if (machine === undefined || process === undefined || !isHealthy(fleet, machine)) return undefined;
  // After an interrupted handover a promised guest would boot, but Berth starts no guest that has left policy.
  const isUnconfirmed = process.executions === 0 && process.restoredFrom !== undefined;
  const code = machine.agent?.core.guest(guest)?.reasonCode;
  if (isUnconfirmed && (code === "UNCLAIMED_COPY" || code === "RESOURCE_TAKEN")) return undefined;
  const isLeftPaused =
    process.paused && !process.pausedManually && !process.unkillable && !process.isDying && !process.startedManually;
  return isLeftPaused ? `${guest} was removed from policy, and stays paused on ${owner}` : undefined;
}

export function isPausedManually(machine: Machine, guest: string): boolean {
  return machine.hypervisor.processes.get(guest)?.pausedManually === true;
}

export function aliasOf(guests: readonly GuestSpec[], index: number): GuestSpec | undefined {
  const other = guests[index]?.twinOf;
  return other === undefined ? guests.find((guest) => guest.twinOf === index) : guests[other];
}

function hasReportedStuck(fleet: Fleet, machine: Machine, guest: string): boolean {
  const unkillable = machine.hypervisor.processes.get(guest)?.unkillable === true;
  const owner = fleet.oracle.claims.owner(guest)?.value.owner;
  return unkillable && owner === machine.name && machine.agent?.stuck.has(guest) === true;
}

/**
 * An operator has started one name while the other is claimed, and that copy holds the lock on their disk. Berth
 * suspends it and reports the conflict, but leaves the choice between the two to the operator.
 */
export function isLockedByManualCopy({ machines }: Fleet, names: readonly GuestSpec[]): boolean {
  return machines.some(({ hypervisor, storage, agent }) =>
    names.some(({ name }) => {
      const process = hypervisor.processes.get(name);
      const isReported = agent?.core.guest(name)?.reasonCode === "RESOURCE_TAKEN";
      return process?.startedManually === true && storage.holdsLock(process) && isReported;
    }),
  );
}

/** An operator has started a second copy, which no signal stops. Its host can only raise an alarm. */
function isStuckManualCopy({ hypervisor, agent }: Machine, guest: string): boolean {
  const process = hypervisor.processes.get(guest);
  return process?.unkillable === true && process.isManual && agent?.stuck.has(guest) === true;
}

function isHealthy(fleet: Fleet, machine: Machine): boolean {
  return (
    machine.member &&
    machine.isResponsive &&
    !machine.isPolicyBroken &&
    machine.isHypervisor &&
    !fleet.draining.has(machine.node)
  );
}

export function hasQuorum(fleet: Fleet): boolean {
  const config = fleet.oracle.claims.latestConfig();
  return config !== undefined && responsiveVoters(fleet).length > config.voters.length / 2 && !hasLostRegisters(fleet);
}

/** A new voter set cannot get its registers if a majority of the old one is gone before any new voter is active. */
function hasLostRegisters(fleet: Fleet): boolean {
  const { claims } = fleet.oracle;
  const { number = 0, voters = [], previous, reset } = claims.latestConfig() ?? {};
  if (previous === undefined || reset !== undefined || voters.some(({ voter }) => claims.activeOf(voter) >= number))
    return false;
  const left = previous.voters.filter(({ voter, host }) => {
    const machine = fleet.machineNamed(host);
    return machine?.isResponsive === true && voterOf(machine) === voter;
  });
  return left.length <= previous.voters.length / 2;
}

export function responsiveVoters(fleet: Fleet): Machine[] {
  const config = fleet.oracle.claims.latestConfig();
  if (config === undefined) return [];
  // Once the new set is active, a voter that has not yet received its copy of the registers does not count.
  const isChanged = config.number > 1 && fleet.oracle.claims.activeNumber() >= config.number;
  return config.voters.flatMap(({ voter, host }) => {
    const machine = fleet.machineNamed(host);
    if (machine?.isResponsive !== true || voterOf(machine) !== voter) return [];
    return !isChanged || fleet.oracle.claims.activeOf(voter) >= config.number ? [machine] : [];
  });
}
