import type { DurableRecord, GuestId } from "@berth/claims";
import { writeGuestNames } from "@berth/dead-man/guest-names-file";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { RecordStore } from "./record-store.ts";

/**
 * Wraps a store to keep the list of owned guests up to date. The list is on disk before a `put` that adds an owned guest returns, and
 * so before that guest starts.
 * @throws AgentError STORE_UNAVAILABLE if the list cannot be written; later failures make `put` throw
 * STORE_WRITE_FAILED
 */
export function withOwnedGuestsFile(store: RecordStore, path: string): RecordStore {
  const owned = new Set(store.load().flatMap(ownedGuest));
  writeList(path, owned, "STORE_UNAVAILABLE");
  return {
    diskId: store.diskId,
    founded: store.founded,
    get commit() {
      return store.commit;
    },
    load: () => store.load(),
    close: () => store.close(),
    async put(batch) {
      await store.put(batch);
      if (applyChanges(owned, batch)) writeList(path, owned, "STORE_WRITE_FAILED");
    },
  };
}

function ownedGuest(record: DurableRecord): GuestId[] {
  return record.kind === "owned" && record.value !== null ? [record.guest] : [];
}

function applyChanges(owned: Set<GuestId>, batch: readonly DurableRecord[]): boolean {
  let changed = false;
  for (const record of batch) {
    if (record.kind !== "owned" || owned.has(record.guest) === (record.value !== null)) continue;
    if (record.value === null) owned.delete(record.guest);
    else owned.add(record.guest);
    changed = true;
  }
  return changed;
}

function writeList(path: string, owned: ReadonlySet<GuestId>, code: "STORE_UNAVAILABLE" | "STORE_WRITE_FAILED"): void {
  try {
    writeGuestNames(path, [...owned].sort());
  } catch (cause) {
    const message = `the list of owned guests ${path} cannot be written: ${reasonOf(cause)}`;
    throw new AgentError(code, message, {
      cause,
      remedy: "repair the disk or free space on it, then restart the agent",
    });
  }
}
