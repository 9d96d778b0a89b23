import type { GuestId } from "./types.ts";

export interface ProbeResult {
  /**
   * `hangs`: I/O to the store blocks or fails. `lacks`: the store is not set up on this host, which need not affect a
   * guest that has it open. `unknown`: the store cannot be probed.
   */
  readonly is: "responds" | "hangs" | "lacks" | "unknown";
  readonly why?: string;
}

export function isFailing(result: ProbeResult | undefined): boolean {
  return result?.is === "hangs" || result?.is === "lacks";
}

export interface StoreReport extends ProbeResult {
  readonly store: string;
  /** Time from the first to the last of the consecutive probes with this result. */
  readonly forMs: number;
  /** Time since the last probe. */
  readonly ageMs: number;
}

/**
 * Whether writes that a frozen guest has in flight can land after it has started elsewhere. `locked`: the storage
 * refuses them once it has given the guest's lock to another host. `fenced`: the next owner stops them before it starts
 * the guest.
 */
export type LateWrites = "none" | "locked" | "fenced" | "possible";

export interface StoreUser {
  readonly guest: GuestId;
  /** The fence devices do not cover one of the guest's disks, and `disk_fence` is `wait`. */
  readonly needsOperator?: boolean;
  readonly disks: readonly {
    /** Absent if the disk has no store that can be probed. */
    readonly store?: string;
    readonly lateWrites: LateWrites;
    /** For how long the guest's own I/O to the store has stalled. Undefined if it is not known to have. */
    readonly stalledMs?: number | undefined;
  }[];
}

/** The probe interval, chosen so that at least three probes run before a guest fails over. */
export function probePeriodMs(failoverMs: number | undefined): number {
  return Math.min(10_000, (failoverMs ?? Number.POSITIVE_INFINITY) / 3);
}

/** After a longer gap between two results, the store's state meanwhile is unknown. */
const gapMaxMs = 45_000;
/** A longer gap between two ticks means that the agent stalled. */
const stallMs = 10_000;

export class StoreHistory {
  #last: { readonly result: ProbeResult; readonly sinceMs: number; readonly atMs: number } | undefined;
  #tickedMs: number | undefined;
  #hasStalled = false;

  get result(): ProbeResult | undefined {
    return this.#last?.result;
  }

  /** Call about every second. A stalled agent may have missed a whole outage that it shared with other hosts. */
  tick(nowMs: number): void {
    this.#hasStalled ||= nowMs - (this.#tickedMs ?? nowMs) > stallMs;
    this.#tickedMs = nowMs;
  }

  add(result: ProbeResult, atMs: number): void {
    const last = this.#last;
    const isUnseen = this.#hasStalled && result.is === "responds";
    const continues = last?.result.is === result.is && atMs - last.atMs <= gapMaxMs && !isUnseen;
    this.#hasStalled = false;
    this.#last = { result, sinceMs: continues ? last.sinceMs : atMs, atMs };
  }

  report(store: string, nowMs: number): StoreReport | undefined {
    if (this.#last === undefined) return undefined;
    const { result, sinceMs, atMs } = this.#last;
    return { store, ...result, forMs: Math.round(atMs - sinceMs), ageMs: Math.round(Math.max(0, nowMs - atMs)) };
  }
}
