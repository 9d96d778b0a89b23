/**
 * The measured CPU load that `berth balance` considers. It is no part of a placement snapshot: hosts measure at
 * different times, and the plan for a failover must be the same on all of them.
 */

import type { GuestId, HostId } from "../base/types.ts";
import type { PlacementGuest } from "./snapshot.ts";

/** A host is overloaded once its CPUs have been more than this busy in each of the last `busyMinutes`. */
export const overloadedAbove = 0.8;
export const busyMinutes = 15;
/** A host takes a guest from an overloaded one only if it stays less busy than this. */
export const relievingBelow = 0.6;
/** For this long after any move, a guest is not moved because of load. */
export const restMinutes = 60;
/** A guest that uses fewer CPUs is idle: moving it neither relieves a host nor burdens one. */
const idleBelow = 0.1;

export interface MeasuredHost {
  readonly cpus: number;
  /** How many CPUs were in use in each of the last `busyMinutes`, oldest first. Null if that was not measured. */
  readonly used: readonly (number | null)[];
}

export interface MeasuredGuest {
  /** Where the guest was measured. It may have moved since. */
  readonly host: HostId;
  /** The mean number of CPUs that it used. */
  readonly used: number;
  /** It has been on another host within the last `restMinutes`. */
  readonly hasMoved: boolean;
}

/** Hosts and guests without measurements are absent. */
export interface MeasuredLoad {
  readonly hosts: ReadonlyMap<HostId, MeasuredHost>;
  readonly guests: ReadonlyMap<GuestId, MeasuredGuest>;
}

interface Account {
  readonly cpus: number;
  /** The guests of such a host may have wanted more than they got, and would use what a move frees. */
  readonly wasOverloaded: boolean;
  /** The CPUs in use in the idlest minute, or 0 unless every minute was measured. */
  lowest: number;
  /** The mean, or the last minute if that was busier. */
  expected: number;
}

/** Tracks how busy each host would be after the moves that have been chosen so far. */
export class CpuLedger {
  readonly #guests: MeasuredLoad["guests"];
  readonly #accounts = new Map<HostId, Account>();

  constructor({ hosts, guests }: MeasuredLoad, placed: readonly PlacementGuest[]) {
    this.#guests = guests;
    for (const [host, { cpus, used }] of hosts) {
      const known = used.filter((each) => each !== null);
      if (known.length === 0) continue;
      const mean = known.reduce((sum, each) => sum + each, 0) / known.length;
      const lowest = known.length < busyMinutes ? 0 : Math.min(...known);
      const expected = Math.max(mean, known.at(-1) ?? 0);
      this.#accounts.set(host, { cpus, lowest, expected, wasOverloaded: lowest / cpus > overloadedAbove });
    }
    // The measurements do not show a move that has just ended or is in progress.
    for (const { guest, host } of placed) {
      const measuredOn = guests.get(guest)?.host;
      if (measuredOn !== undefined && host !== null && host !== measuredOn) this.move(guest, measuredOn, host);
    }
  }

  isOverloaded(host: HostId): boolean {
    const account = this.#accounts.get(host);
    return account !== undefined && account.lowest / account.cpus > overloadedAbove;
  }

  /** The busy share of the host's CPUs, optionally with `guest` added or removed. Undefined if it was not measured. */
  busy(host: HostId, guest?: GuestId, by: 1 | -1 = 1): number | undefined {
    const account = this.#accounts.get(host);
    return account && (account.expected + by * this.#used(guest)) / account.cpus;
  }

  /** Whether moving the guest off this host would relieve it, and is not its second move in `restMinutes`. */
  mayRelieve(guest: GuestId, host: HostId): boolean {
    const measured = this.#guests.get(guest);
    return measured?.host === host && measured.used >= idleBelow && !measured.hasMoved;
  }

  wouldOverload(guest: GuestId, host: HostId): boolean {
    if (this.#used(guest) < idleBelow) return false;
    return this.#accounts.get(host)?.wasOverloaded === true || (this.busy(host, guest) ?? 0) > overloadedAbove;
  }

  move(guest: GuestId, from: HostId, to: HostId): void {
    for (const [host, by] of [[from, -1] as const, [to, 1] as const]) {
      const account = this.#accounts.get(host);
      if (account === undefined) continue;
      account.expected += by * this.#used(guest);
      // Only a measurement can show that a host has been overloaded for long enough.
      if (by < 0) account.lowest -= this.#used(guest);
    }
  }

  #used(guest: GuestId | undefined): number {
    return guest === undefined ? 0 : (this.#guests.get(guest)?.used ?? 0);
  }
}
