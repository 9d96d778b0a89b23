/** The causes that justify a pause or termination. docs/guarantees.md lists the exceptions under the same names. */
import { type DurableRecord, grantMs, type PromisedGuest } from "@berth/claims";
import type { GuestProcess } from "../host/guest-process.ts";
import type { HypervisorRequest } from "../host/hypervisor.ts";
import type { Machine } from "../host/machine.ts";
import type { CopyHistory, HostHistory, OutageEvidence } from "./outage-evidence.ts";
import { identityOf, incarnationOf, knownHost } from "./stored-identity.ts";

export interface Disruption {
  /** `long pause`: the guest is still paused, although its host has had a quorum and the time to resume it. */
  readonly kind: "pause" | "long pause" | "end";
  readonly request: HypervisorRequest | "reset";
  readonly machine: Machine;
  readonly process: GuestProcess;
  readonly host: HostHistory;
  readonly copy: CopyHistory;
  readonly nowMs: number;
  /** The earliest time at which Berth can have decided on the request. */
  readonly decidedMs: number;
  readonly oracle: OutageEvidence;
}

type Causes = Readonly<Record<string, (disruption: Disruption) => boolean>>;

/** A peer's last report counts for this long, or for D_A if that is longer. */
const reportMs = 30_000;
/** Minimum time for which a resume must have been failing. The agent retries for two minutes. */
const refusedMs = 100_000;
/** Another host begins to complete a voter change within 4 s. */
const completionMs = 5_000;

/** Causes that the third guarantee itself allows. */
const allowed: Causes = {
  "no quorum": (disruption) =>
    disruption.kind === "pause" && hasNoQuorum(disruption) && !isRestarting(disruption) && !isPinned(disruption),
  // Renewals overtake a slow disk, but a suspend waits for it if an earlier action on its guest does.
  "no quorum when it was decided": ({ kind, machine, host, decidedMs, oracle }) => {
    const { lapsedMs } = oracle.reach.of(machine);
    return kind === "pause" && lapsedMs >= decidedMs && host.stalledMs >= lapsedMs && host.restart === undefined;
  },
  "required by policy": (disruption) =>
    disruption.kind === "end" && promises(disruption).some(({ wanted }) => wanted === "down"),
  "required by on_isolated": (disruption) =>
    disruption.kind === "end" && promises(disruption).some((promise) => goesDown(disruption, promise)),
  "required by policy while frozen": ({ request: order, copy }) => order === "kill" && copy.isEndDeferred === true,
  "requested by an operator": (disruption) =>
    disruption.kind === "end" &&
    (disruption.host.instructions.isReleased(disruption.process.guest) || isDrainedDown(disruption)),
  "shutdown of the fleet": ({ kind, oracle, machine, decidedMs }) =>
    kind === "end" && oracle.site.wasOrdered(machine, decidedMs),
  "stopped by an operator": (disruption) => disruption.kind === "end" && mayBeStopped(disruption),
  "preempted for capacity": (disruption) =>
    disruption.kind === "end" && promises(disruption).some(({ wishes }) => wishes?.priority === 0),
  "handed to another host": (disruption) =>
    disruption.kind === "end" &&
    mustLeave(disruption) &&
    (disruption.copy.isEnding || canRunElsewhere(disruption, disruption.decidedMs)),
  "its storage is lost": ({ kind, copy }) => kind !== "long pause" && copy.hasLostStore === true,
  "another host has it": (disruption) => {
    if (disruption.copy.isOvertaken || isClaimedElsewhere(disruption)) return true;
    return disruption.process.executions > 0 && isDuplicate(disruption);
  },
};

/** Exceptions to the third guarantee that the first guarantee makes necessary. */
const exceptions: Causes = {
  // The host was fenced by a majority, or by a minority while it had no quorum for D_A. The fence came from an
  // operator, from a host that may run one of its guests, or from a newer incarnation of its clone.
  "fenced host": (disruption) => {
    const { machine, host, oracle } = disruption;
    const { claims } = oracle.fleet.oracle;
    const inc = incarnationOf(machine);
    const isFenced = inc <= claims.fencedOnDisks(machine.identity) || inc === host.minorityFencedInc;
    return isFenced && !isPinned(disruption) && (inc <= host.contestedInc || claims.wasReset);
  },
  "lost identity": (disruption) => {
    const { machine, copy, oracle } = disruption;
    const isCloned = oracle.fleet.clones.some(({ identity }) => identity === machine.identity);
    return (
      machine.wipedAtMs > copy.resumedMs || ((isCloned || repeatsIncarnation(disruption)) && hasNoQuorum(disruption))
    );
  },
  // The copy was started or resumed with virsh, or left paused by gossip mode or during its adoption, and has not been
  // resumed under a claim since.
  "unclaimed copy": ({ machine, process, copy, oracle }) => {
    const isAdopted =
      process.isRestored === true ||
      oracle.fleet.spec.guests.some(
        ({ name, mode, changesMode, runsAlreadyOn }) =>
          name === process.guest &&
          (changesMode === true || mode === "gossip" || (copy.seenMs === 0 && runsAlreadyOn.includes(machine.node))),
      );
    const owned = machine.disk.records.get(`owned/${process.guest}`) as DurableRecord | undefined;
    if (isAdopted && owned?.kind === "owned" && owned.value?.staleCopy === true) return true;
    const isUnclaimed = !machine.disk.records.has(`owned/${process.guest}`) || copy.resumedMs < copy.haltedMs;
    return isUnclaimed && (process.startedManually || process.isManual || (isAdopted && process.paused));
  },
  // A migrated copy has not yet run, unless virsh resumed it without a claim. Its source or destination has stalled or
  // lost the quorum since it was created.
  "interrupted handover": ({ kind, machine, process, copy, oracle }) => {
    const source = oracle.seen(process.restoredFrom)?.machine;
    const owned = machine.disk.records.get(`owned/${process.guest}`) as DurableRecord | undefined;
    const isClaimed = owned?.kind === "owned" && owned.value?.staleCopy !== true;
    const hasRun = process.executions > 0 && (isClaimed || Number.isFinite(copy.resumedMs));
    if (kind !== "end" || hasRun || source === undefined) return false;
    return [source, machine].some((each) => {
      return Math.max(oracle.reach.of(each).lostMs, oracle.host(each).stalledMs) >= copy.seenMs;
    });
  },
  "interrupted voter change": (disruption) => {
    const { kind, nowMs, oracle, process } = disruption;
    const endsWithLease = ({ onIsolated }: PromisedGuest): boolean =>
      onIsolated.kind === "down" || (onIsolated.kind === "pause-then-down" && process.paused);
    const endsInstead = kind === "end" && promises(disruption).some(endsWithLease);
    const interruptedMs = Math.max(oracle.reach.interruptedMs, oracle.reach.of(disruption.machine).storingConfigMs);
    return (kind === "pause" || endsInstead) && nowMs - interruptedMs < completionMs;
  },
  "locked out of its disk": ({ kind, process, nowMs }) =>
    kind === "end" && nowMs - (process.refusedSinceMs ?? nowMs) > refusedMs,
  "fenced from its disk": (disruption) => {
    const { kind, machine, process, oracle } = disruption;
    if (oracle.fleet.spec.fenceExpiresLocks !== true || !machine.storage.isRevoked(process)) return false;
    return kind === "end" || (kind === "pause" && hasNoQuorum(disruption));
  },
  "cannot be frozen": (disruption) => {
    const { request: order, machine, process } = disruption;
    const owned = machine.disk.records.get(`owned/${process.guest}`) as DurableRecord | undefined;
    const hasClaim = owned?.kind === "owned" && owned.value?.by === "quorum" && owned.value.staleCopy !== true;
    return (
      order === "kill" && hasNoQuorum(disruption) && (!hasClaim || process.unkillable || process.missedFreeze === true)
    );
  },
  "frozen with its locks": (disruption) => {
    const { request: order, machine, process, nowMs, oracle } = disruption;
    const blocks =
      process.isFrozen === true && machine.storage.holdsLock(process) && machine.storage.lostMs === undefined;
    // Regaining a lease takes several renewals.
    const impairedMs = Math.max(oracle.reach.of(machine).lostMs, disruption.host.stalledMs);
    return order === "kill" && blocks && (hasNoQuorum(disruption) || impairedMs > nowMs - oracle.profile.fenceMs);
  },
  // A reset is justified if a process is stuck in the kernel, or the dead-man, libvirtd or the storage is impaired.
  "cannot be stopped": (disruption) => {
    const { kind, request: order, machine, process, oracle } = disruption;
    // Holding writes back replaces a reset, and pauses the other guests on the same storage.
    if (kind === "pause" && machine.holdsWrites && machine.storage.isBlockable(process.guest)) return true;
    if (order !== "reset") return false;
    const isStuck = [...machine.hypervisor.processes.values()].some(({ unkillable, isDying }) => unkillable || isDying);
    const { impairedMs, kernelWritesMs } = disruption.host;
    const { watchdogMs, stopMs } = oracle.profile;
    const resetMs = Math.max(watchdogMs + stopMs, Number(machine.watchdog.guard));
    return isStuck || Math.max(impairedMs, kernelWritesMs) > disruption.nowMs - resetMs;
  },
};

const causes = Object.entries({ ...allowed, ...exceptions });

export function causeOf(disruption: Disruption): string | undefined {
  return causes.find(([, holds]) => holds(disruption))?.[0];
}

export function isShutdownRequired(disruption: Disruption): boolean {
  if (mayBeStopped(disruption)) return true;
  return promises(disruption).some((promise) => promise.wanted === "down" || goesDown(disruption, promise));
}

function mayBeStopped({ oracle, process, copy }: Disruption): boolean {
  return oracle.stops.mayBeStopped(process.guest, copy.beganMs);
}

function promises({ host, process, decidedMs }: Disruption): PromisedGuest[] {
  return host.instructions.promises(process.guest, decidedMs);
}

function hasNoQuorum({ oracle, machine, nowMs }: Disruption): boolean {
  return oracle.reach.of(machine).leaseDueMs <= nowMs;
}

/** A wiped host counts its incarnations anew. To a voter that knows the same number from before, it is a clone. */
function repeatsIncarnation({ oracle, machine }: Disruption): boolean {
  const own = identityOf(machine);
  return oracle.fleet.machines.some((voter) => {
    const known = knownHost(voter, machine.identity);
    return Number.isFinite(machine.wipedAtMs) && known?.inc === own?.inc && known?.nonce !== own?.nonce;
  });
}

function isRestarting({ host: { restart }, copy, nowMs, oracle }: Disruption): boolean {
  if (restart === undefined || restart.config !== oracle.fleet.oracle.claims.latestConfig()?.number) return false;
  return nowMs < restart.untilMs && copy.haltedMs < restart.fromMs && copy.resumedMs > Number.NEGATIVE_INFINITY;
}

/** Whether the copy runs under a pin that its host knows to be chosen. Neither a lease nor a fence may then stop it. */
function isPinned({ machine, process: { guest, paused }, oracle }: Disruption): boolean {
  const owned = machine.disk.records.get(`owned/${guest}`) as DurableRecord | undefined;
  const isChosen = owned?.kind === "owned" && owned.value?.pinState === "chosen";
  const isListed = machine.feed?.guests.some((each) => each.guest === guest) !== false;
  return isChosen && !paused && !isListed && oracle.fleet.oracle.isPinnedTo(machine, guest);
}

function goesDown(disruption: Disruption, { onIsolated }: PromisedGuest): boolean {
  if (onIsolated.kind !== "down" && onIsolated.kind !== "pause-then-down") return false;
  const afterMs = onIsolated.kind === "down" ? 0 : onIsolated.afterMs;
  return (
    disruption.copy.isEnding || disruption.oracle.reach.of(disruption.machine).leaseDueMs + afterMs <= disruption.nowMs
  );
}

function mustLeave(disruption: Disruption): boolean {
  return (
    disruption.host.instructions.isDrained(disruption.decidedMs) ||
    promises(disruption).some(({ eligible }) => !eligible)
  );
}

/** Whether a drain may leave the guest off, because no other host could take it when the drain was requested. */
function isDrainedDown(disruption: Disruption): boolean {
  return (
    disruption.host.instructions.isDrained(disruption.decidedMs) &&
    disruption.host.stranded.has(disruption.process.guest)
  );
}

function canRunElsewhere({ oracle, machine, process }: Disruption, atMs: number): boolean {
  const sinceMs = atMs - knownMs(oracle);
  return oracle.fleet.machines.some((other) => {
    if (other === machine || oracle.reach.of(other).upMs < sinceMs) return false;
    if (oracle.cordons.wasAlwaysCordonedSince(other, sinceMs)) return false;
    const { instructions } = oracle.host(other);
    return instructions.promises(process.guest, sinceMs).some(({ eligible }) => eligible);
  });
}

function isClaimedElsewhere({ oracle, machine, process }: Disruption): boolean {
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
function isDuplicate(disruption: Disruption): boolean {
  const { oracle, machine, process, copy, decidedMs } = disruption;
  const isOwner = oracle.fleet.oracle.claims.owner(process.guest)?.value.owner === machine.identity;
  const hasNoClaim = !isOwner || promises(disruption).some(({ mode }) => mode === "gossip");
  return hasNoClaim && copy.rivalMs >= Math.min(decidedMs, copy.haltedMs) - knownMs(oracle);
}

function knownMs({ profile }: OutageEvidence): number {
  return Math.max(grantMs(profile), reportMs);
}
