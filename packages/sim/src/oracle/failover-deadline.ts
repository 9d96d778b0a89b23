import { grantMs, guardRules } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import type { Fleet } from "../world/fleet.ts";
import type { GuestSpec } from "../world/fleet-spec.ts";
import {
  aliasOf,
  awaitsLostHost,
  hasMemoryFor,
  hasQuorum,
  isLockedByManualCopy,
  isPausedManually,
  responsiveVoters,
  runsUnderFormerName,
} from "./liveness.ts";
import { hasGrantedToAnother, incarnationOf } from "./stored-identity.ts";

/**
 * Returns the guests that have not failed over in time while the final failure persists.
 *
 * Called D_A plus ten seconds after one host of a healthy fleet has failed or been partitioned permanently. If an
 * eligible host reaches a majority of the voters and the storage, the guest must by then execute on such a host and
 * nowhere else.
 */
export function lateFailovers(fleet: Fleet): string[] {
  const config = fleet.oracle.claims.latestConfig();
  if (config === undefined || !hasQuorum(fleet)) return [];
  const voters = responsiveVoters(fleet);
  const onGoodSide = (machine: Machine): boolean => {
    const reachable = voters.filter((voter) => canTalk(fleet, machine, voter));
    return reachable.length > config.voters.length / 2 && machine.storage.lostMs === undefined;
  };
  const good = fleet.machines.filter(
    (machine) =>
      machine.member &&
      machine.isHypervisor &&
      machine.isResponsive &&
      !machine.isPolicyBroken &&
      machine.hypervisor.libvirtdUp &&
      onGoodSide(machine),
  );
  return fleet.spec.guests.flatMap((guest, index) => checkGuest(fleet, guest, index, good) ?? []);
}

/**
 * Returns how long a failover may take: until every voter can fence the owner, plus ten seconds for everything else.
 *
 * It takes longer for a host that a minority has fenced and that has no majority without that minority. Such a host
 * first loses its lease, then waits for D_A before starting a new incarnation, and only then can be fenced by the
 * voters that had been granting its lease. A clone can put its original in that position a second time.
 *
 * Slow voters add a fixed number of their answers, however long they stay slow.
 */
export function failoverDeadlineMs(fleet: Fleet): number {
  const { claims } = fleet.oracle;
  const config = claims.latestConfig();
  const leaseMs = config === undefined ? 0 : grantMs(config.profile);
  const isRefused = (machine: Machine) =>
    incarnationOf(machine) <= claims.fencedAnywhere(machine.identity) ||
    responsiveVoters(fleet).some((voter) => hasGrantedToAnother(voter, machine));
  const isFenced = fleet.members().some(isRefused);
  const isCloned = fleet.spec.faults.some(({ kind }) => kind === "clone");
  const minorityFenceMs = isFenced || isCloned ? leaseMs + (config?.profile.fenceMs ?? 0) : 0;
  const waits = fleet.members().map(({ watchdog }) => (config ? guardRules.waitMs(watchdog.guard, config.profile) : 0));
  const resetMs = Math.max(0, ...waits.filter(Number.isFinite));
  return leaseMs + resetMs + minorityFenceMs * (isCloned ? 2 : 1) + 10_000 + answersMax * slowAnswerMs(fleet);
}

/** A failover takes about twenty syncs in a row, and as many again if hosts compete for a guest. */
const answersMax = 40;

/** The longest time that the final failure adds to one answer, if every host has sent a request. */
function slowAnswerMs({ spec }: Fleet): number {
  const addedMs = (spec.last ?? []).map((fault) =>
    fault.kind === "slow-disk" ? fault.slowMs : fault.kind === "slow-requests" ? fault.requestMs * spec.hosts : 0,
  );
  return Math.max(0, ...addedMs);
}

/** Returns since when the agents of a majority of the voters have been running; 0 if they are not running now. */
export function votersUpSinceMs(fleet: Fleet): number {
  const { claims, outages } = fleet.oracle;
  const sinceMs = responsiveVoters(fleet).map((voter) => Math.max(0, outages.reach.of(voter).downMs));
  return sinceMs.sort((a, b) => a - b)[Math.floor((claims.latestConfig()?.voters.length ?? 0) / 2)] ?? 0;
}

function checkGuest(fleet: Fleet, guest: GuestSpec, index: number, good: readonly Machine[]): string | undefined {
  const desired = fleet.desiredGuests[index];
  if (guest.mode !== "quorum" || desired?.wanted !== "running" || !desired.promised) return undefined;
  if (desired.mode === "gossip" || runsUnderFormerName(fleet, guest.name)) return undefined;
  const { stops, cordons } = fleet.oracle;
  if (stops.mayBeStopped(guest.name) || awaitsLostHost(fleet, guest.name)) return undefined;
  const eligible = good
    .filter(({ node }) => desired.eligible.includes(node) && !fleet.draining.has(node))
    .filter((machine) => !cordons.keepsFrom(machine, guest.name) && hasMemoryFor(fleet, machine, guest));
  const able = eligible.filter((machine) => fleet.oracle.canStartOn(guest.name, machine, good));
  if (able.length === 0) return undefined;
  const alias = aliasOf(fleet.spec.guests, index);
  if (alias !== undefined && fleet.oracle.executions.copiesOf(alias.name).length === 1) return undefined;
  if (alias !== undefined && isLockedByManualCopy(fleet, [guest, alias])) return undefined;
  const mayKeep = (machine: Machine): boolean => good.includes(machine) || keepsLeaseOverUdp(fleet, machine);
  if (fleet.machines.some((machine) => isPausedManually(machine, guest.name) && mayKeep(machine))) return undefined;
  // `standby-failovers.ts` checks whether a standby may keep a guest that has stopped.
  const owner = fleet.machineNamed(fleet.oracle.claims.owner(guest.name)?.value.owner ?? "");
  const isKept = owner !== undefined && owner.agent === undefined && keepsLeaseOverUdp(fleet, owner);
  if (isKept && fleet.oracle.executions.copiesOf(guest.name).length === 0) return undefined;
  const stuck = fleet.machines.some(({ hypervisor }) =>
    [guest, alias ?? guest].some(({ name }) => hypervisor.processes.get(name)?.unkillable === true),
  );
  const where = fleet.oracle.executions.copiesOf(guest.name).map((copy) => fleet.machineAt(copy.node));
  if (stuck || (where.length === 1 && where.every(mayKeep))) return undefined;
  // A host that has never read the policy has not adopted its guest, and a second start would duplicate it.
  const isUnadopted = fleet.oracle.executions.copiesOf(guest.name)[0]?.exemption !== undefined;
  if (where.length === 1 && isUnadopted && where[0]?.isPolicyBroken === true) return undefined;
  const could = able.map(({ name }) => name).join(", ");
  const location = where.length === 0 ? "nowhere" : `on ${where.map(({ name }) => name).join(" and ")}`;
  return `${guest.name} executes ${location}; ${could} could run it`;
}

/** A host that has lost only its connections, or only its agent, keeps its guests. */
function keepsLeaseOverUdp({ oracle, queue }: Fleet, machine: Machine): boolean {
  const extendedMs = oracle.leases.extendedAtMs(machine.name);
  const isOnStandby = machine.agent === undefined && machine.standby !== undefined;
  return (machine.isResponsive || isOnStandby) && queue.nowMs - extendedMs < oracle.outages.profile.fenceMs;
}

function canTalk({ network }: Fleet, a: Machine, b: Machine): boolean {
  return a === b || (network.reaches(a.node, b.node) && network.reaches(b.node, a.node));
}
