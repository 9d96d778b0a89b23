/** What `lost-store.ts` keeps of stores, and of a guest that has lost one. */
import type { LateWrites, StoreReport, StoreUser } from "../store-report.ts";
import type { HostId } from "../types.ts";

/** A store's state on one host, and the boot times here between which it held. */
export interface Span extends StoreReport {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface StoreKnowledge {
  /** Undefined where guests never move for a lost store. */
  readonly failoverMs: number | undefined;
  readonly byHost: Map<HostId, ReadonlyMap<string, Span>>;
  /** The guests of this host that use a store which does not respond. */
  users: readonly StoreUser[];
}

export interface StoreLoss {
  readonly problem: string;
  readonly lateWrites: LateWrites;
  /** What becomes of the guest. */
  readonly outlook: string;
  /** The host that is to have it. That decision is void after `untilMs`. */
  readonly next?: HostId;
  readonly untilMs: number;
}
