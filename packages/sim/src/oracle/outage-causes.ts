/**
 * A pause or termination of a guest by Berth, which needs one of the causes in this file. docs/failures.md lists the
 * exceptions under the same names.
 */
import { type DurableRecord, grantMs, type PromisedGuest } from "@berth/claims";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Order } from "../host/hypervisor.ts";
import type { Machine } from "../host/machine.ts";
import type { CopyHistory, HostHistory, OutageEvidence } from "./outage-evidence.ts";
import { incarnationOf } from "./stored-identity.ts";

export interface Harm {
  /** `long pause`: the guest is still paused, although its host has had a quorum and the time to resume it. */
  readonly kind: "pause" | "long pause" | "end";
  readonly order: Order | "reset";
  readonly machine: Machine;
  readonly process: GuestProcess;
  readonly host: HostHistory;
  readonly copy: CopyHistory;
  readonly nowMs: number;
  /** The earliest time at which Berth can have decided on the request. */
  readonly decidedMs: number;
  readonly oracle: OutageEvidence;
}

type Causes = Readonly<Record<string, (harm: Harm) => boolean>>;

/** A peer's last report counts for this long, or for D_A if that is longer. */
const reportMs = 30_000;
/** Minimum time for which a resume must have been failing. The agent retries for two minutes. */
const refusedMs = 100_000;
/** Another host begins to complete a voter change within 4 s. */
const completionMs = 5_000;

/** Causes that the third guarantee itself allows. */
const allowed: Causes = {
  "no quorum": (harm) => harm.kind === "pause" && hasNoQuorum(harm) && !isRestarting(harm),
  "told by policy": (harm) => harm.kind === "end" && promises(harm).some(({ wanted }) => wanted === "down"),
  "told by on_isolated": (harm) => harm.kind === "end" && promises(harm).some((promise) => goesDown(harm, promise)),
  "told while it was frozen": ({ order, copy }) => order === "kill" && copy.isEndDeferred === true,
  "told by an operator": (harm) =>
    harm.kind === "end" && (harm.host.instructions.isReleased(harm.process.guest) || isDrainedDown(harm)),
  "told to make room": (harm) => harm.kind === "end" && promises(harm).some(({ wishes }) => wishes?.priority === 0),
  "handed to another host": (harm) =>
    harm.kind === "end" && mustLeave(harm) && (harm.copy.isEnding || canRunElsewhere(harm, harm.decidedMs)),
  "its storage is lost": ({ kind, copy }) => kind !== "long pause" && copy.hasLostStore === true,
  "another host has it": (harm) => {
    if (harm.copy.isOvertaken || isClaimedElsewhere(harm)) return true;
    return harm.process.executions > 0 && isDuplicate(harm);
  },
};

/** Exceptions to the third guarantee that the first guarantee makes necessary. */
const exceptions: Causes = {
  // The host was fenced by a majority, or by a minority while it had no quorum for D_A. The fence came from an
  // operator, or from a host that may run one of its guests.
  "fenced host": ({ machine, host, oracle }) => {
    const { claims } = oracle.fleet.oracle;
    const inc = incarnationOf(machine);
    const isFenced = inc <= claims.fencedOnDisks(machine.identity) || inc === host.corneredInc;
    return isFenced && (inc <= host.contestedInc || claims.wasReset);
  },
  "lost identity": (harm) => {
    const { machine, copy, oracle } = harm;
    const isCloned = oracle.fleet.clones.some(({ identity }) => identity === machine.identity);
    return machine.wipedAtMs > copy.resumedMs || (isCloned && hasNoQuorum(harm));
  },
  // The copy was started or resumed with virsh, or left paused by gossip mode or during its adoption, and has not been
  // resumed under a claim since.
  "unclaimed copy": ({ machine, process, copy, oracle }) => {
    const isAdopted = oracle.fleet.spec.guests.some(
      ({ name, mode, changesMode, runsAlreadyOn }) =>
        name === process.guest &&
        (changesMode === true || mode === "gossip" || (copy.seenMs === 0 && runsAlreadyOn.includes(machine.node))),
    );
    const owned = machine.disk.records.get(`owned/${process.guest}`) as DurableRecord | undefined;
    if (isAdopted && owned?.kind === "owned" && owned.value?.staleCopy === true) return true;
    const isUnclaimed = !machine.disk.records.has(`owned/${process.guest}`) || copy.resumedMs < copy.haltedMs;
    return isUnclaimed && (process.handMade || process.byHand || (isAdopted && process.paused));
  },
  // A migrated copy has not yet run, and its source or destination has stalled or lost the quorum since it was created.
  "interrupted handover": ({ kind, machine, process, copy, oracle }) => {
    const source = oracle.seen(process.restoredFrom)?.machine;
    if (kind !== "end" || process.executions > 0 || source === undefined) return false;
    return [source, machine].some((each) => {
      return Math.max(oracle.reach.of(each).lostMs, oracle.host(each).stalledMs) >= copy.seenMs;
    });
  },
  "interrupted voter change": ({ kind, nowMs, oracle }) =>
    kind === "pause" && nowMs - oracle.reach.interruptedMs < completionMs,
  "locked out of its disk": ({ kind, process, nowMs }) =>
    kind === "end" && nowMs - (process.refusedSinceMs ?? nowMs) > refusedMs,
  "cannot be frozen": (harm) => {
    const { order, machine, process } = harm;
    const owned = machine.disk.records.get(`owned/${process.guest}`) as DurableRecord | undefined;
    const hasClaim = owned?.kind === "owned" && owned.value?.by === "quorum" && owned.value.staleCopy !== true;
    return order === "kill" && hasNoQuorum(harm) && (!hasClaim || process.unkillable || process.missedFreeze === true);
  },
  "frozen with its locks": (harm) => {
    const { order, machine, process, nowMs, oracle } = harm;
    const blocks =
      process.isFrozen === true && machine.storage.holdsLock(process) && machine.storage.lostMs === undefined;
    // Regaining a lease takes several renewals.
    const troubleMs = Math.max(oracle.reach.of(machine).lostMs, harm.host.stalledMs);
    return order === "kill" && blocks && (hasNoQuorum(harm) || troubleMs > nowMs - oracle.profile.fenceMs);
  },
  // A watchdog reset is justified if a process is stuck in the kernel, or if the dead-man, libvirtd or the storage is
  // impaired.
  "cannot be stopped": (harm) => {
    const { order, machine, oracle } = harm;
    if (order !== "reset") return false;
    const isStuck = [...machine.hypervisor.processes.values()].some(
      ({ unkillable, isDying, isFrozen, guest }) =>
        unkillable || isDying || (isFrozen && machine.storage.isKernels(guest)),
    );
    return isStuck || harm.host.impairedMs > harm.nowMs - oracle.profile.watchdogMs - oracle.profile.stopMs;
  },
};

const causes = Object.entries({ ...allowed, ...exceptions });

/** Returns the name of the first cause that applies. */
export function causeOf(harm: Harm): string | undefined {
  return causes.find(([, holds]) => holds(harm))?.[0];
}

/** Whether policy currently requires the guest to be shut down. */
export function isToldDown(harm: Harm): boolean {
  return promises(harm).some((promise) => promise.wanted === "down" || goesDown(harm, promise));
}

function promises({ host, process, decidedMs }: Harm): PromisedGuest[] {
  return host.instructions.promises(process.guest, decidedMs);
}

function hasNoQuorum({ oracle, machine, nowMs }: Harm): boolean {
  return oracle.reach.of(machine).leaseDueMs <= nowMs;
}

function isRestarting({ host: { restart }, copy, nowMs, oracle }: Harm): boolean {
  if (restart === undefined || restart.config !== oracle.fleet.oracle.claims.latestConfig()?.number) return false;
  return nowMs < restart.untilMs && copy.haltedMs < restart.fromMs && copy.resumedMs > Number.NEGATIVE_INFINITY;
}

function goesDown(harm: Harm, { onIsolated }: PromisedGuest): boolean {
  if (onIsolated.kind !== "down" && onIsolated.kind !== "pause-then-down") return false;
  const afterMs = onIsolated.kind === "down" ? 0 : onIsolated.afterMs;
  return harm.copy.isEnding || harm.oracle.reach.of(harm.machine).leaseDueMs + afterMs <= harm.nowMs;
}

function mustLeave(harm: Harm): boolean {
  return harm.host.instructions.isDrained(harm.decidedMs) || promises(harm).some(({ eligible }) => !eligible);
}

/** Whether a drain may leave the guest off, because no other host could take it when the drain was requested. */
function isDrainedDown(harm: Harm): boolean {
  return harm.host.instructions.isDrained(harm.decidedMs) && harm.host.stranded.has(harm.process.guest);
}

function canRunElsewhere({ oracle, machine, process }: Harm, atMs: number): boolean {
  const sinceMs = atMs - knownMs(oracle);
  return oracle.fleet.machines.some((other) => {
    if (other === machine || oracle.reach.of(other).upMs < sinceMs) return false;
    const { instructions } = oracle.host(other);
    return instructions.promises(process.guest, sinceMs).some(({ eligible }) => eligible);
  });
}

function isClaimedElsewhere({ oracle, machine, process }: Harm): boolean {
  return oracle.namesOf(process.guest).some((guest) => {
    const owner = oracle.fleet.oracle.claims.owner(guest)?.value.owner ?? null;
    // After a migration, the source has the claim until it hands it over.
    if (process.executions === 0 && owner === oracle.seen(process.restoredFrom)?.machine.identity) return false;
    return (
      owner !== null && (owner !== machine.identity || guest !== process.guest) && !isGossip(oracle, machine, guest)
    );
  });
}

function isGossip(oracle: OutageEvidence, machine: Machine, guest: string): boolean {
  const { instructions, promptMs } = oracle.host(machine);
  return instructions.promises(guest, promptMs).every(({ mode }) => mode === "gossip");
}

/** Whether the copy has no claim at the voters, and must yield to a copy that another host has recently reported. */
function isDuplicate(harm: Harm): boolean {
  const { oracle, machine, process, copy, decidedMs } = harm;
  const isOwner = oracle.fleet.oracle.claims.owner(process.guest)?.value.owner === machine.identity;
  const hasNoClaim = !isOwner || promises(harm).some(({ mode }) => mode === "gossip");
  return hasNoClaim && copy.rivalMs >= Math.min(decidedMs, copy.haltedMs) - knownMs(oracle);
}

function knownMs({ profile }: OutageEvidence): number {
  return Math.max(grantMs(profile), reportMs);
}
