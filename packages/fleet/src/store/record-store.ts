import type { DurableRecord } from "@berth/claims";

/** Opening verifies the whole store and refuses a damaged one, so `load` reflects every acknowledged write. */
export interface RecordStore {
  /** Random, set at the store's creation. It is also the voter ID, so a wiped disk never votes under its old one. */
  readonly diskId: string;
  /** Whether this open created the store, so that it holds no state from an earlier agent run. */
  readonly founded: boolean;
  /** Number of the last durable commit, counted from the store's creation. */
  readonly commit: number;
  load(): readonly DurableRecord[];
  /**
   * Writes a batch atomically and durably. A record with a null value deletes its key. Calls are applied in order, and
   * queued calls are written together. After a failure the state on disk is unknown, so all further writes fail: the
   * process must exit and reopen the store.
   * @throws AgentError STORE_WRITE_FAILED, STORE_CLOSED
   */
  put(batch: readonly DurableRecord[]): Promise<void>;
  close(): Promise<void>;
}
