/**
 * Tracks which hosts can reach a quorum, by sampling links, processes and disks. A host's actual lease is ignored,
 * because the oracle checks whether the host makes use of a reachable quorum.
 */
import type { Configuration, Profile, VoterId } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import type { ObservedFleet } from "./observed-fleet.ts";
import { StandbyReach } from "./standby-reach.ts";
import { identityOf, knownHost, refusedIncarnation, storedConfigNumber, voterOf } from "./stored-identity.ts";

/** Time for a round trip, including the syncs of a healthy disk at both ends. */
const roundTripMs = 150;
/** How long lease threads must keep a lease without the main thread. Their actual limit is a minute. */
const bridgedMs = 45_000;
/** Syncs from the seal of the old voters until the new ones grant a lease. */
const sealedSyncs = 5;
const sealResendMs = 600;
const never = Number.NEGATIVE_INFINITY;

export interface Reach {
  /** Start of the current period with a quorum, or infinity while there is none. */
  sinceMs: number;
  lostMs: number;
  /** A host that renews on time holds a lease at least until this time. */
  leaseDueMs: number;
  /** The latest sample at which that time had passed. */
  lapsedMs: number;
  upMs: number;
  /** The latest sample at which the host's disk was too slow to store the new configuration within a lease. */
  storingConfigMs: number;
  /** The latest sample at which the host's agent was not running, or had just restarted. */
  downMs: number;
  /** The currently reachable voters, each with the time since which it has been reachable without interruption. */
  readonly voters: Map<Machine, number>;
  /** The latest sample at which even the lease thread was not running, or had just restarted. */
  stoppedMs: number;
  /**
   * Voters that have granted the host's lease and have been reachable by datagram since, each with the time at which it
   * was last fully reachable.
   */
  readonly extenders: Map<Machine, number>;
  agent: Machine["agent"];
  inc: number;
  /** The voter id and the nonce on the host's disk at the latest sample. */
  voter: VoterId | undefined;
  nonce: string | undefined;
}

export class QuorumReach {
  readonly standbys: StandbyReach;
  readonly #fleet: ObservedFleet;
  /** By node number. */
  readonly #reaches: (Reach | undefined)[] = [];
  #config: Configuration | undefined;
  /** The T_fence of the previous configuration, and the first sample under the present one. */
  #former = { fenceMs: Number.POSITIVE_INFINITY, untilMs: never };
  /** The latest sample at which an unreachable member or slow disks kept a voter change incomplete. */
  interruptedMs = never;
  /** A voter stops granting leases when it gets a seal, before its disk shows the change. */
  sealRequestedMs = never;

  constructor(fleet: ObservedFleet) {
    this.#fleet = fleet;
    this.standbys = new StandbyReach(fleet, this);
  }

  of(machine: Machine): Reach {
    let reach = this.#reaches[machine.node];
    if (reach === undefined) {
      reach = {
        lostMs: never,
        leaseDueMs: never,
        lapsedMs: never,
        upMs: never,
        storingConfigMs: never,
        downMs: never,
        stoppedMs: never,
        sinceMs: Number.POSITIVE_INFINITY,
        voters: new Map(),
        extenders: new Map(),
        agent: undefined,
        inc: 0,
        voter: undefined,
        nonce: undefined,
      };
      this.#reaches[machine.node] = reach;
    }
    return reach;
  }

  sample(profile: Profile): void {
    const { machines, queue, oracle } = this.#fleet;
    const { nowMs } = queue;
    for (const machine of machines) {
      const reach = this.of(machine);
      if (machine.isResponsive) reach.upMs = nowMs;
      const isNew = reach.agent !== machine.agent || machine.agent?.hasStarted === false;
      if (!machine.isResponsive || isNew) reach.downMs = nowMs;
      if (machine.agent?.stopped !== false || isNew) reach.stoppedMs = nowMs;
      // A new agent cannot tell the rest of a longer profile's lease from a hold's, so it keeps only T_fence of either.
      // A host that has missed a change applies the profile that it has stored.
      const own = isNew ? [profile, oracle.claims.configNumbered(storedConfigNumber(machine))?.profile ?? profile] : [];
      for (const { fenceMs, renewMs } of own) reach.leaseDueMs = Math.min(reach.leaseDueMs, nowMs + fenceMs - renewMs);
      reach.agent = machine.agent;
      const identity = identityOf(machine);
      const inc = identity?.inc ?? 0;
      // A lease belongs to one incarnation.
      if (reach.inc !== inc) reach.leaseDueMs = Math.min(reach.leaseDueMs, nowMs);
      reach.inc = inc;
      reach.nonce = identity?.nonce;
      reach.voter = voterOf(machine);
    }
    const latest = oracle.claims.latestConfig();
    const active = oracle.claims.configNumbered(oracle.claims.activeNumber());
    if (latest === undefined || active === undefined) return;
    if (this.#config !== undefined && latest !== this.#config)
      this.#former = { fenceMs: this.#config.profile.fenceMs, untilMs: nowMs };
    const isChanging = latest !== active || nowMs - this.sealRequestedMs < sealResendMs;
    if (isChanging && [active, latest].some((config) => this.#outlastsLease(config, active.profile)))
      this.interruptedMs = nowMs;
    for (const machine of machines) {
      if (!machine.member || !machine.isHypervisor) continue;
      const reach = this.of(machine);
      if (latest !== active && machines.some((peer) => peer.member && !this.isLinked(machine, peer)))
        this.interruptedMs = nowMs;
      const stored =
        syncMs(machine, nowMs) > roundTripMs ? oracle.claims.configNumbered(storedConfigNumber(machine)) : undefined;
      if (stored !== undefined && stored !== latest && syncsTooSlowly(machine, stored.profile, nowMs))
        reach.storingConfigMs = nowMs;
      // A voter change needs both sets.
      const nextMs = latest === active ? never : this.#majoritySinceMs(machine, latest, false);
      reach.sinceMs = Math.max(this.#majoritySinceMs(machine, active, true), nextMs);
      if (reach.sinceMs >= nowMs) reach.lostMs = nowMs;
      if (reach.leaseDueMs <= nowMs) reach.lapsedMs = nowMs;
      const renewedMs = nowMs - profile.renewMs * (1 + 2 * profile.rho) - roundTripMs;
      // The last renewal may have been granted under the previous profile.
      const fenceMs =
        renewedMs < this.#former.untilMs ? Math.min(this.#former.fenceMs, profile.fenceMs) : profile.fenceMs;
      if (reach.sinceMs <= renewedMs) reach.leaseDueMs = renewedMs + fenceMs * (1 - 2 * profile.rho);
      if (latest !== active || latest !== this.#config || reach.leaseDueMs <= nowMs + roundTripMs)
        reach.extenders.clear();
      else if (this.#isExtended(machine, active, renewedMs - profile.renewMs)) {
        const extendedMs = renewedMs - profile.renewMs / 2 + fenceMs * (1 - 2 * profile.rho);
        reach.leaseDueMs = Math.max(reach.leaseDueMs, extendedMs);
      }
      const settled = isChanging || latest !== this.#config ? undefined : latest;
      const hasRenewed = reach.sinceMs <= renewedMs && this.#former.untilMs < renewedMs && stored === undefined;
      if (settled !== undefined && hasRenewed && storedConfigNumber(machine) === settled.number)
        this.standbys.renewed(machine, settled);
      reach.leaseDueMs = Math.max(reach.leaseDueMs, this.standbys.sample(machine, settled));
    }
    this.#config = latest;
  }

  /** Whether so many voters sync slowly that no majority can get from the seal to the activation within a lease. */
  #outlastsLease({ voters }: Configuration, profile: Profile): boolean {
    const slow = voters.filter(({ host }) =>
      syncsTooSlowly(this.#fleet.machineNamed(host), profile, this.#fleet.queue.nowMs),
    );
    return slow.length > voters.length / 2;
  }

  /** Extending a lease takes only datagrams to a majority that granted it: no main thread and no connection. */
  #isExtended(machine: Machine, config: Configuration, grantedMs: number): boolean {
    const { network, queue, spec, machines } = this.#fleet;
    if (spec.blocksDatagrams === true) return false;
    const { voters, extenders, stoppedMs, lostMs, upMs } = this.of(machine);
    // While renewals succeed no extension is requested, so the grant of a voter that misses them expires.
    // Otherwise only a blocked main thread limits the extensions, and missing connections do not.
    const isOver = (reachedMs: number): boolean =>
      lostMs < queue.nowMs ? queue.nowMs - reachedMs > config.profile.renewMs : queue.nowMs - upMs > bridgedMs;
    const isRenewalDue = queue.nowMs - this.#former.untilMs > config.profile.renewMs + roundTripMs;
    for (const [peer, sinceMs] of voters) {
      const own = this.of(peer).voter;
      const isVoter = config.voters.some(({ voter }) => voter === own);
      if (isVoter && sinceMs <= grantedMs && isRenewalDue) extenders.set(peer, queue.nowMs);
    }
    for (const peer of machines) {
      const reachedMs = extenders.get(peer);
      if (reachedMs === undefined) continue;
      const areUp = Math.max(stoppedMs, this.of(peer).stoppedMs) < queue.nowMs;
      const isClear = network.isClear(machine.node, peer.node, true) && network.isClear(peer.node, machine.node, true);
      if (!areUp || !isClear || !this.admits(peer, machine) || isOver(reachedMs)) extenders.delete(peer);
    }
    return extenders.size > config.voters.length / 2;
  }

  /** Returns since when the host has continuously reached the same majority, or infinity if it reaches none. */
  #majoritySinceMs(machine: Machine, config: Configuration, isActive: boolean): number {
    const fleet = this.#fleet;
    const { nowMs } = fleet.queue;
    const { voters } = this.of(machine);
    const sinceMs: number[] = [];
    for (const { voter, host } of config.voters) {
      const peer = fleet.machineNamed(host);
      if (peer === undefined) continue;
      const isReachable = this.of(peer).voter === voter && this.isLinked(machine, peer);
      const mayGrant =
        !isActive || (Math.max(1, fleet.oracle.claims.activeOf(voter)) >= config.number && this.admits(peer, machine));
      if (!isReachable || !mayGrant) voters.delete(peer);
      else {
        const knownMs = voters.get(peer);
        if (knownMs === undefined) voters.set(peer, nowMs);
        insertSorted(sinceMs, knownMs ?? nowMs);
      }
    }
    return sinceMs[Math.floor(config.voters.length / 2)] ?? Number.POSITIVE_INFINITY;
  }

  /** Whether both agents are running and no message between them is lost or delayed. */
  isLinked(a: Machine, b: Machine): boolean {
    const { network, queue } = this.#fleet;
    const areUp = this.of(a).downMs < queue.nowMs && this.of(b).downMs < queue.nowMs;
    return areUp && network.isClear(a.node, b.node) && network.isClear(b.node, a.node);
  }

  /** Whether the voter's disk has this machine's incarnation, and the voter has not fenced it. */
  admits(voter: Machine, host: Machine): boolean {
    const known = knownHost(voter, host.identity);
    const { nonce, inc } = this.of(host);
    return known !== undefined && known.nonce === nonce && refusedIncarnation(voter, host.identity) < inc;
  }
}

/** A slow disk may still be working through its queue after the fault has ended. */
function syncMs({ disk }: Machine, nowMs: number): number {
  return Math.max(disk.slowMs, disk.settledAtMs(nowMs) - nowMs);
}

function syncsTooSlowly(machine: Machine | undefined, { fenceMs, renewMs }: Profile, nowMs: number): boolean {
  return machine !== undefined && syncMs(machine, nowMs) * sealedSyncs > fenceMs - renewMs;
}

/** For a handful of values, this is much faster than `sort`. */
function insertSorted(sorted: number[], value: number): void {
  let at = sorted.length;
  for (; at > 0 && (sorted[at - 1] as number) > value; at--) sorted[at] = sorted[at - 1] as number;
  sorted[at] = value;
}
