/**
 * Tracks the leases that depend on a standby, at their own host or at a voter (protocol, step 24). Such a lease cannot
 * be regained, but it must be extended for as long as it is valid and its host reaches a majority by datagram.
 */
import { type Configuration, type VoterId, withExtension } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import { entryOf } from "../time/map-entry.ts";
import type { ObservedFleet } from "./observed-fleet.ts";
import { storedConfigNumber } from "./stored-identity.ts";

/** A voter that has to resume its grant answers only the second request, and 40 are sent per lease. */
const requestsPerLease = 40;
const roundTripMs = 150;
/** An extension is requested this many renewal periods after the last one. */
const latePeriods = 1.25;
const clockResolutionMs = 20;

/** What `quorum-reach.ts` knows of the hosts' agents. */
interface AgentReach {
  of(machine: Machine): {
    readonly leaseDueMs: number;
    readonly downMs: number;
    readonly voter: VoterId | undefined;
    readonly voters: ReadonlyMap<Machine, number>;
  };
  admits(voter: Machine, host: Machine): boolean;
}

export function isOnStandby({ agent, standby, charter, frozen }: Machine): boolean {
  return agent === undefined && standby !== undefined && charter !== undefined && !frozen;
}

/** The time that the dead-man still gives the host's guests; 0 or less without a lease. */
export function leaseLeftMs(machine: Machine): number {
  const deadline = withExtension(machine.feed, machine.extendedLease)?.deadline;
  const { bootMs, monoMs } = machine.now();
  return deadline === undefined ? 0 : Math.min(deadline.bootMs - bootMs, deadline.monoMs - monoMs);
}

export class StandbyReach {
  readonly #fleet: ObservedFleet;
  readonly #reach: AgentReach;
  /** By host: the voters that would extend its lease, each with the time since which it would. */
  readonly #serving = new Map<Machine, Map<Machine, number>>();
  /** By host: the configuration under which an agent has renewed since the charter was last removed. */
  readonly #renewedUnder = new Map<Machine, Configuration>();
  /** The hosts whose standby has given up the lease, until their next agent has renewed it. */
  readonly #givenUp = new Set<Machine>();

  constructor(fleet: ObservedFleet, reach: AgentReach) {
    this.#fleet = fleet;
    this.#reach = reach;
  }

  renewed(machine: Machine, config: Configuration): void {
    this.#renewedUnder.set(machine, config);
    this.#givenUp.delete(machine);
  }

  gaveUp(machine: Machine): void {
    this.#givenUp.add(machine);
  }

  /** Returns until when the host must have a lease because of standbys. `config` is undefined during a change. */
  sample(machine: Machine, config: Configuration | undefined): number {
    const { queue, machines } = this.#fleet;
    if (machine.charter === undefined) this.#renewedUnder.delete(machine);
    if (config === undefined || !machines.some(isOnStandby) || !this.#requestsExtensions(machine, config)) {
      this.#serving.delete(machine);
      return Number.NEGATIVE_INFINITY;
    }
    const { fenceMs, renewMs, rho } = config.profile;
    const grantedMs = queue.nowMs - (2 * fenceMs) / requestsPerLease - roundTripMs;
    const serving = entryOf(this.#serving, machine, () => new Map<Machine, number>());
    let count = 0;
    for (const { voter, host } of config.voters) {
      const peer = this.#fleet.machineNamed(host);
      if (peer === undefined) continue;
      if (this.#reach.of(peer).voter !== voter || !this.#grants(peer, machine, config)) serving.delete(peer);
      else if (entryOf(serving, peer, () => queue.nowMs) <= grantedMs) count += 1;
    }
    if (count <= config.voters.length / 2) return Number.NEGATIVE_INFINITY;
    return grantedMs - latePeriods * renewMs + fenceMs * (1 - 2 * rho) - clockResolutionMs;
  }

  #requestsExtensions(machine: Machine, config: Configuration): boolean {
    const { queue, spec, clones } = this.#fleet;
    if (spec.blocksDatagrams === true || this.#renewedUnder.get(machine) !== config) return false;
    if (clones.some(({ identity }) => identity === machine.identity)) return false;
    if (isOnStandby(machine)) return !this.#givenUp.has(machine) && leaseLeftMs(machine) > 0;
    return this.#hasPromptAgent(machine) && this.#reach.of(machine).leaseDueMs > queue.nowMs;
  }

  #grants(peer: Machine, machine: Machine, config: Configuration): boolean {
    const { network, queue, oracle } = this.#fleet;
    const isClear = network.isClear(machine.node, peer.node, true) && network.isClear(peer.node, machine.node, true);
    if (!isClear || !this.#reach.admits(peer, machine) || storedConfigNumber(peer) !== config.number) return false;
    if (Math.max(1, oracle.claims.activeOf(this.#reach.of(peer).voter ?? "")) < config.number) return false;
    // A vote that was being written when the agent ended is missing from the charter.
    const votes = peer.charter?.votes;
    if (isOnStandby(peer))
      return votes?.cfg === config.number && votes.hosts.some(({ host }) => host === machine.identity);
    if (!this.#hasPromptAgent(peer)) return false;
    // A voter resumes a standby's grant. An agent's grant rests on its last renewal.
    const linkedMs = this.#reach.of(machine).voters.get(peer) ?? queue.nowMs;
    return isOnStandby(machine) || queue.nowMs - linkedMs > config.profile.renewMs + roundTripMs;
  }

  #hasPromptAgent(machine: Machine): boolean {
    const { nowMs } = this.#fleet.queue;
    const { disk } = machine;
    return this.#reach.of(machine).downMs < nowMs && disk.slowMs === 0 && disk.settledAtMs(nowMs) < nowMs + roundTripMs;
  }
}
