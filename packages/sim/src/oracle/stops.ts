/**
 * Decides which guests are stopped, from the answers that operators got and never from a host's own account.
 *
 * A stop is certain from its confirmation until another command may have replaced it, and possible from its request
 * until it is known to be over. In between, as after a command without a confirmation, either outcome is correct.
 */
import { decodeRegister } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import { entryOf } from "../time/map-entry.ts";
import type { ChosenClaim } from "./claims.ts";
import type { ObservedFleet } from "./observed-fleet.ts";

const notYet = Number.POSITIVE_INFINITY;
/** Hosts may disagree on the end of a stop by this much, in addition to their clocks' drift. */
const skewMs = 2_500;

export interface StopRequest {
  readonly guest: string;
  /** False for a start. */
  readonly isStop: boolean;
  readonly askedMs: number;
  /** The earliest and the latest time from which the request lets the guest run. */
  readonly endsMs: readonly [number, number];
  answeredMs: number;
  isConfirmed: boolean;
  /** For a stop without a confirmation: when the next run's claim was chosen, which the stop does not outlive. */
  overtakenMs: number;
}

export class StopOracle {
  readonly #fleet: ObservedFleet;
  readonly #requests = new Map<string, StopRequest[]>();
  readonly #claimedMs = new Map<string, number>();
  #resetMs = Number.NEGATIVE_INFINITY;

  constructor(fleet: ObservedFleet) {
    this.#fleet = fleet;
  }

  /** @param forMs 0 for a start, and undefined for an indefinite stop */
  asked(guest: string, forMs: number | undefined): StopRequest {
    const { queue, spec } = this.#fleet;
    const endMs = queue.nowMs + (forMs ?? notYet);
    const errorMs = forMs === undefined || forMs === 0 ? 0 : skewMs + 2 * spec.rho * forMs;
    const request: StopRequest = {
      guest,
      isStop: forMs !== 0,
      askedMs: queue.nowMs,
      endsMs: [endMs - errorMs, endMs + errorMs],
      answeredMs: notYet,
      isConfirmed: false,
      overtakenMs: notYet,
    };
    entryOf(this.#requests, guest, () => []).push(request);
    return request;
  }

  /** A refused command must have no effect at all. */
  refused(request: StopRequest): void {
    this.#requests.set(
      request.guest,
      this.#of(request.guest).filter((other) => other !== request),
    );
  }

  /** No stop applies to the next guest of the name. */
  deleted(guest: string): void {
    this.#requests.delete(guest);
  }

  answered(request: StopRequest, isConfirmed: boolean): void {
    request.answeredMs = this.#fleet.queue.nowMs;
    request.isConfirmed = isConfirmed;
  }

  chosen(guest: string, now: ChosenClaim, before: ChosenClaim | undefined): void {
    if (now.value.owner === null || now.value.epoch === before?.value.epoch) return;
    const { nowMs } = this.#fleet.queue;
    this.#claimedMs.set(guest, nowMs);
    // A claim that has inherited a stop begins no run.
    const inherited = decodeRegister(guest, now.value).stop;
    if (inherited !== undefined && inherited.remainingMs !== 0) return;
    for (const request of this.#of(guest))
      if (!request.isConfirmed && request.answeredMs < nowMs)
        request.overtakenMs = Math.min(request.overtakenMs, nowMs);
  }

  /** The remaining voter may have an unconfirmed stop, and may have missed the claim that overtook it. */
  quorumReset(): void {
    this.#resetMs = this.#fleet.queue.nowMs;
    for (const request of [...this.#requests.values()].flat()) request.overtakenMs = notYet;
  }

  /**
   * Checks the first resume after a start on which Berth decided at `decidedMs` or later. The paused start itself is no
   * run: a voter sends the stop just before the lease, and unlike TCP the simulated network may swap the two.
   *
   * A restart under an older claim reads the register only after a gap in the lease. Otherwise its owner hears of the
   * stop with the next lease that is granted.
   */
  starting(machine: Machine, guest: string, decidedMs: number): void {
    const { queue, oracle } = this.#fleet;
    const leasedMs = queue.nowMs - (oracle.claims.latestConfig()?.profile.fenceMs ?? 0);
    const knownMs = Math.min(decidedMs, Math.max(this.#claimedMs.get(guest) ?? 0, leasedMs));
    if (!this.isStopped(guest, knownMs)) return;
    this.#fleet.oracle.report("STOP_IGNORED", `${machine.name} starts ${guest}, although its stop was confirmed`);
  }

  /** Whether a confirmed stop has been in force without interruption since `sinceMs`. */
  isStopped(guest: string, sinceMs = this.#fleet.queue.nowMs): boolean {
    const { nowMs } = this.#fleet.queue;
    const requests = this.#of(guest);
    return requests.some((stop) => {
      if (!stop.isStop || !stop.isConfirmed || stop.answeredMs > sinceMs || this.#mayBeLost(stop)) return false;
      return requests.every((other) => other.answeredMs < stop.askedMs || nowMs < other.endsMs[0]);
    });
  }

  /** Whether a stop may have been in force at `sinceMs` or later. Only such a stop may end a run that began then. */
  mayBeStopped(guest: string, sinceMs = this.#fleet.queue.nowMs): boolean {
    const requests = this.#of(guest);
    return requests.some((stop) => {
      if (!stop.isStop || sinceMs > Math.min(stop.endsMs[1], stop.overtakenMs)) return false;
      const replaces = (other: StopRequest): boolean =>
        other.isConfirmed && other.askedMs > stop.answeredMs && other.answeredMs < sinceMs && !this.#isReset(other);
      // A clone answers the collection for its original, which then returns with a stop whose end has been deleted.
      return !requests.some(replaces) || (this.#fleet.clones.length > 0 && this.#mayBeCollected(guest));
    });
  }

  /** A stop does not bind a guest in gossip mode, and is deleted with the registers of a guest that left policy. */
  #mayBeLost(stop: StopRequest): boolean {
    const { mode, changesMode } = this.#fleet.spec.guests.find(({ name }) => name === stop.guest) ?? {};
    return mode === "gossip" || changesMode === true || this.#isReset(stop) || this.#mayBeCollected(stop.guest);
  }

  #mayBeCollected(guest: string): boolean {
    const { spec, queue } = this.#fleet;
    const index = spec.guests.findIndex(({ name }) => name === guest);
    if (spec.settings?.retentionMs === undefined) return false;
    return spec.faults.some(
      (fault) =>
        (fault.kind === "rename" || (fault.kind === "promise" && !fault.promised)) &&
        fault.guest === index &&
        fault.atMs <= queue.nowMs,
    );
  }

  /** A reset of the quorum keeps only what one voter has, which may have missed the request. */
  #isReset({ askedMs }: StopRequest): boolean {
    return askedMs < this.#resetMs;
  }

  #of(guest: string): readonly StopRequest[] {
    return this.#requests.get(guest) ?? [];
  }
}
