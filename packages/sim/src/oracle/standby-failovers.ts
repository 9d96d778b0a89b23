/**
 * Checks when a standby gives up its lease (protocol, step 24). Doing so must lead to the failover of a stopped guest
 * and of every guest that it pauses, and it must happen if one other host could take all of them. A new fault can
 * prevent either, so both checks apply only while nothing else happens in the fleet.
 */
import { grantMs } from "@berth/claims";
import { endOf, type Fault, forEverMs } from "../faults/faults.ts";
import type { Machine } from "../host/machine.ts";
import type { GuestSpec } from "../world/fleet-spec.ts";
import { memoryLeftKib } from "./host-memory.ts";
import type { OutageEvidence } from "./outage-evidence.ts";
import { isOnStandby, leaseLeftMs } from "./standby-reach.ts";

/** Time for policy, adverts and the operator's last retry to take effect after a fault, in addition to D_A. */
const settleMs = 15_000;
/** A standby waits 5 s for its agent, and needs several probes. */
const decisionMs = 15_000;
const failoverMs = 20_000;

interface GivenUp {
  readonly machine: Machine;
  readonly atMs: number;
  readonly paused: readonly string[];
  readonly stopped: readonly string[];
}

export class StandbyFailoverOracle {
  readonly #evidence: OutageEvidence;
  readonly #faults: Fault[] = [];
  #givenUp: GivenUp[] = [];
  /** Since when each standby has had every reason to give up. */
  readonly #hidingSinceMs = new Map<Machine, number>();
  #config = { number: 1, sinceMs: Number.NEGATIVE_INFINITY };

  constructor(evidence: OutageEvidence) {
    this.#evidence = evidence;
  }

  faultBegan(fault: Fault): void {
    this.#faults.push(fault);
  }

  gaveUp(machine: Machine): void {
    const { fleet } = this.#evidence;
    const names = new Set([...this.#protectedOn(machine), ...this.#ownedBy(machine)]);
    const stopped = [...names].filter((guest) => !isExecutingOn(machine, guest));
    const paused = this.#protectedOn(machine).filter((guest) => isExecutingOn(machine, guest));
    this.#givenUp.push({ machine, atMs: fleet.queue.nowMs, paused, stopped });
  }

  sample(): void {
    const { fleet, profile } = this.#evidence;
    const { nowMs } = fleet.queue;
    const number = fleet.oracle.claims.latestConfig()?.number ?? 1;
    if (number !== this.#config.number) this.#config = { number, sinceMs: nowMs };
    const dueMs = nowMs - profile.fenceMs - grantMs(profile) - failoverMs;
    const due = this.#givenUp.filter(({ atMs }) => atMs <= dueMs);
    this.#givenUp = this.#givenUp.filter(({ atMs }) => atMs > dueMs);
    for (const givenUp of due) this.#checkFailover(givenUp);
    for (const machine of fleet.machines) this.#checkHiding(machine);
  }

  #checkFailover({ machine, atMs, paused, stopped }: GivenUp): void {
    const { fleet } = this.#evidence;
    if (!isOnStandby(machine) || !this.#isSteadySince(atMs, machine) || leaseLeftMs(machine) > 0) return;
    const owned = this.#ownedBy(machine);
    const isLeft = (guest: string) => owned.includes(guest) && this.#plainGuest(guest) !== undefined;
    const left = paused.filter(isLeft);
    if (left.length > 0)
      fleet.oracle.report("GAVE_UP_IN_VAIN", `the standby of ${machine.name} paused ${left}, and no host took over`);
    else if (stopped.length > 0 && stopped.every(isLeft) && !paused.some((guest) => this.#plainGuest(guest)?.replicas))
      fleet.oracle.report("GAVE_UP_IN_VAIN", `the standby of ${machine.name} gave up, and no host took ${stopped}`);
  }

  #checkHiding(machine: Machine): void {
    const { fleet } = this.#evidence;
    const { nowMs } = fleet.queue;
    const taker = this.#takerOfAll(machine);
    if (taker === undefined) this.#hidingSinceMs.delete(machine);
    else if (!this.#hidingSinceMs.has(machine)) this.#hidingSinceMs.set(machine, nowMs);
    else if (nowMs - (this.#hidingSinceMs.get(machine) ?? nowMs) > decisionMs) {
      this.#hidingSinceMs.delete(machine);
      const text = `the standby of ${machine.name} hides a stopped guest, although ${taker.name} could take all its guests`;
      fleet.oracle.report("OUTAGE_HIDDEN", text);
    }
  }

  /** Returns a host that could take every guest of a standby that keeps its lease although one of them has stopped. */
  #takerOfAll(machine: Machine): Machine | undefined {
    const { fleet, profile, reach, cordons } = this.#evidence;
    const { nowMs } = fleet.queue;
    if (!isOnStandby(machine) || fleet.spec.blocksDatagrams === true) return undefined;
    const leftMs = leaseLeftMs(machine);
    if (leftMs <= 0 || leftMs > profile.fenceMs || this.#givenUp.some((each) => each.machine === machine))
      return undefined;
    const [owned, listed] = [this.#ownedBy(machine), this.#protectedOn(machine)];
    const isStopped = (guest: string) => listed.includes(guest) && !machine.hypervisor.processes.has(guest);
    const isWatched = machine.charter?.guests.some(({ guest }) => owned.includes(guest) && isStopped(guest)) === true;
    if (!isWatched || !this.#isSteadySince(nowMs, machine)) return undefined;
    const guests = [...new Set([...owned, ...listed])].map((guest) => this.#plainGuest(guest));
    if (guests.some((guest) => guest === undefined || guest.data !== undefined || "runsIfPinned" in guest.onIsolated))
      return undefined;
    // Guests that wait for a host compete for the same memory.
    const waiting = fleet.spec.guests.filter(({ name }) => fleet.oracle.executions.copiesOf(name).length === 0);
    const neededKib = [...new Set([...guests, ...waiting])].reduce((sum, g) => sum + (g?.memoryMib ?? 0) * 1024, 0);
    const isEligible = ({ node }: Machine) =>
      guests.every((guest) => guest && fleet.desiredGuests[fleet.spec.guests.indexOf(guest)]?.eligible.includes(node));
    return fleet.machines.find(
      (other) =>
        other.member &&
        other.isHypervisor &&
        reach.of(other).lostMs < nowMs - grantMs(profile) - settleMs &&
        isEligible(other) &&
        !this.#evidence.host(other).instructions.isDrained(nowMs - settleMs) &&
        !cordons.wasEverCordonedSince(other, nowMs - settleMs) &&
        memoryLeftKib(fleet, other) >= neededKib,
    );
  }

  /** Returns the guest if it should run, and if a claim alone decides where. */
  #plainGuest(name: string): GuestSpec | undefined {
    const { fleet, stops } = this.#evidence;
    const index = fleet.spec.guests.findIndex((guest) => guest.name === name);
    const [guest, desired] = [fleet.spec.guests[index], fleet.desiredGuests[index]];
    const isWanted = desired?.promised === true && desired.wanted === "running" && !stops.mayBeStopped(name);
    const isPlain = guest?.mode === "quorum" && guest.changesMode !== true && this.#evidence.namesOf(name).length === 1;
    return isWanted && isPlain ? guest : undefined;
  }

  #protectedOn({ feed }: Machine): string[] {
    return feed?.guests.map(({ guest }) => guest) ?? [];
  }

  /** The guests whose chosen claims name the host. A pinned guest does not fail over, and is left out. */
  #ownedBy(machine: Machine): string[] {
    const { spec, oracle } = this.#evidence.fleet;
    const names = spec.guests.map(({ name }) => name);
    return names.filter(
      (name) => oracle.claims.owner(name)?.value.owner === machine.identity && !oracle.isPinnedTo(machine, name),
    );
  }

  /** Whether nothing has changed since well before `atMs`, except that the standby's agent or a guest has ended. */
  #isSteadySince(atMs: number, { node }: Machine): boolean {
    const { fleet, profile } = this.#evidence;
    const { nowMs } = fleet.queue;
    const fromMs = atMs - grantMs(profile) - settleMs;
    const isHarmless = (fault: Fault): boolean => {
      if (fault.kind === "guest-crash" && fault.forMs <= 2_000) return fault.atMs < atMs;
      if (fault.kind === "agent-crash" && fault.atMs + fault.forMs > nowMs)
        return fault.atMs < (fault.host === node ? atMs : fromMs);
      if (fault.kind === "unkillable" || fault.kind === "clone") return false;
      const lasts = "forMs" in fault && (fault.forMs ?? 0) >= forEverMs;
      return !lasts && endOf([fault], fleet.machines.length) < fromMs;
    };
    return this.#config.sinceMs < fromMs && this.#faults.every(isHarmless);
  }
}

function isExecutingOn({ hypervisor }: Machine, guest: string): boolean {
  const process = hypervisor.processes.get(guest);
  return process !== undefined && hypervisor.isExecuting(process);
}
