import type { StartObstacle, StoreReport, StoreStamp } from "@berth/claims";
import type { RecordNotice } from "@berth/records/record-exchange";
import type { JobNotice } from "../jobs/job-calls.ts";

/** Messages between simulated agents outside the ownership protocol that rely on a connection. */
export type Notice =
  | RecordNotice
  | JobNotice
  | { readonly kind: "readiness"; readonly obstacles: readonly StartObstacle[] };

/**
 * Repeated with every probe, so it travels like a message of the protocol. The agent sends it over a connection, so one
 * that has been overtaken is dropped.
 */
export interface StoresNotice {
  readonly kind: "stores";
  readonly stores: readonly StoreReport[];
  readonly stamp: StoreStamp;
  /** True time, which only the network reads. */
  readonly sentMs: number;
}
