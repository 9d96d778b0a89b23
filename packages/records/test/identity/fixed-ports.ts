import type { PolicyPorts } from "../../src/ports.ts";
import { RecordStore } from "../../src/record-store.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately } from "../../src/task.ts";

const nothing = () => immediately(() => {});

export function storeOf(stored: Iterable<StoredRecord>, displaced: readonly StoredRecord[] = []): RecordStore {
  return new RecordStore({ write: nothing, remove: nothing }, [...stored], displaced);
}

/** The queries of a store over a map, which a test may change at any time. */
export function recordsIn(records: ReadonlyMap<string, StoredRecord>, displaced: readonly StoredRecord[] = []) {
  const having = (found: readonly StoredRecord[]) => found.flatMap(({ guest }) => records.get(guest) ?? []);
  return {
    displaced,
    get guests() {
      return [...records.keys()];
    },
    get: (guest: string) => records.get(guest),
    withUuid: (uuid: string) => having(storeOf(records.values()).withUuid(uuid)),
    formerlyNamed: (name: string) => having(storeOf(records.values()).formerlyNamed(name)),
    backedBy: (path: string) => having(storeOf(records.values()).backedBy(path)),
    withDiskAt: (path: string) => having(storeOf(records.values()).withDiskAt(path)),
    formerlyBackedBy: (path: string) => having(storeOf(records.values()).formerlyBackedBy(path)),
    pathsWithInode: (inode: string) => storeOf(records.values(), displaced).pathsWithInode(inode),
    withFirmwareAt: (path: string) => having(storeOf(records.values()).withFirmwareAt(path)),
  };
}

/** A policy that wants every guest to run, and says nothing of their identities. */
export const plainPolicy: PolicyPorts = {
  wantedState: () => "running",
  promisedUuid: () => undefined,
  promisedId: () => undefined,
  definedUuid: () => undefined,
  guestsWithUuid: () => [],
  promisedDisks: () => undefined,
};
