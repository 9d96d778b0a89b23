/**
 * Bounds the delay of a peer's storage report. A host that has lost a store must not take an old report of working
 * storage for a new one, because the outage may be shared by all hosts. The hosts have no common clock, so the peer
 * returns the time at which the loss was reported, and says how long ago it received that.
 */
import { isFailing, type StoreReport } from "./store-report.ts";
import type { HostId } from "./types.ts";

/** Part of the wire format. Each `sentMs` is the boot time of the host that sent that report. */
export interface StoreStamp {
  readonly version: 1;
  readonly sentMs: number;
  /** The latest report of each peer that has a failing store. */
  readonly echoes: readonly { readonly host: HostId; readonly sentMs: number; readonly agoMs: number }[];
}

/** An echo that lies further in the future than clock drift explains belongs to an earlier boot of this host. */
const driftMs = 1_000;

export class StoreStamps {
  readonly #self: HostId;
  readonly #losses = new Map<HostId, { readonly sentMs: number; readonly receivedMs: number }>();

  constructor(self: HostId) {
    this.#self = self;
  }

  stamp(nowMs: number): StoreStamp {
    const echoes = [...this.#losses].map(([host, { sentMs, receivedMs }]) => ({
      host,
      sentMs,
      agoMs: nowMs - receivedMs,
    }));
    return { version: 1, sentMs: nowMs, echoes };
  }

  /**
   * Returns the longest time that the report can have been in transit. Releases up to 0.2.0+e1c7737 send no stamp, so
   * their reports are dated by their arrival.
   */
  receive(host: HostId, stores: readonly StoreReport[], stamp: StoreStamp | undefined, nowMs: number): number {
    this.#losses.delete(host);
    if (stamp === undefined) return 0;
    if (stores.some(isFailing)) this.#losses.set(host, { sentMs: stamp.sentMs, receivedMs: nowMs });
    const echo = stamp.echoes.find((each) => each.host === this.#self);
    if (echo === undefined) return Number.POSITIVE_INFINITY;
    const roundTripMs = nowMs - echo.sentMs - echo.agoMs;
    return roundTripMs < -driftMs ? Number.POSITIVE_INFINITY : Math.max(0, roundTripMs);
  }
}
