import type { LateWrites, StoreReport, StoreUser } from "../../base/store-report.ts";
import type { HostId } from "../../base/types.ts";

/** A store's state on one host, and the interval during which it held, in this host's boot time. */
export interface Span extends StoreReport {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface StoreKnowledge {
  /** Undefined if guests never fail over for a lost store. */
  readonly failoverMs: number | undefined;
  readonly byHost: Map<HostId, ReadonlyMap<string, Span>>;
  /** The guests of this host that use a store which does not respond. */
  users: readonly StoreUser[];
}

export interface StoreLoss {
  readonly problem: string;
  readonly lateWrites: LateWrites;
  readonly outlook: string;
  /** The chosen destination. The decision expires at `untilMs`. */
  readonly next?: HostId;
  readonly untilMs: number;
}

interface Fields {
  storeLoss: StoreLoss | undefined;
}

export type StoreLossState = Readonly<Fields>;

export const initialStoreLoss: StoreLossState = {
  storeLoss: undefined,
};

export function recordStoreLoss(g: Fields, loss: StoreLoss | undefined): void {
  g.storeLoss = loss;
}
