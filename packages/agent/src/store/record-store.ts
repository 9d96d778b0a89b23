import type { DurableRecord } from "@berth/claims";

/**
 * Storage for the protocol's durable records. Opening verifies the whole store and refuses a damaged one, so `load`
 * always reflects every acknowledged write.
 */
export interface RecordStore {
  /**
   * A random ID that is generated when the store is created. The host's voter uses it as its voter ID, so that a wiped
   * disk can never vote under its old identity.
   */
  readonly diskId: string;
  /** Whether this open created the store, so that it holds no state from an earlier agent run. */
  readonly founded: boolean;
  /** Number of the last durable commit, counted from the store's creation. */
  readonly commit: number;
  /** Returns the current record of every key. Cheap, because the store was read when it was opened. */
  load(): readonly DurableRecord[];
  /**
   * Writes a batch atomically and durably. A record with a null value deletes its key. Calls are applied in order, and
   * queued calls are written together. After a failure the state on disk is unknown, so all further writes fail: the
   * process must exit and reopen the store.
   * @throws AgentError STORE_WRITE_FAILED, STORE_CLOSED
   */
  put(batch: readonly DurableRecord[]): Promise<void>;
  /** Waits for writes in progress and releases the store's lock. */
  close(): Promise<void>;
}
