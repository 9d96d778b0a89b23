/** Keeps state records on a host's disk, beside the records of the protocol. */

import type { StorePorts } from "@berth/records/record-store";
import type { StoredRecord } from "@berth/records/state-record";
import { sleep, type Task } from "@berth/records/task";
import type { Disk, DiskWrite } from "../host/disk.ts";
import type { PortCalls } from "./port-calls.ts";
import { PortError } from "./port-error.ts";

const prefix = "state-record/";

export function isRecordKey(key: string): boolean {
  return key.startsWith(prefix);
}

export function storedRecord(disk: Disk, guest: string): StoredRecord | undefined {
  return disk.records.get(prefix + guest) as StoredRecord | undefined;
}

export function storePorts(disk: Disk, calls: PortCalls): StorePorts {
  /** A draft is synced first. Only the sync after its renaming makes the change durable. */
  function* commit(writes: readonly DiskWrite[]): Task {
    yield* sleep(calls.timers, disk.slowMs + disk.recordSlowMs);
    if (disk.recordFailures > 0) throw new PortError("there is no space left on the device");
    yield* calls.wait((synced) => disk.write(writes, synced));
  }
  return {
    write: (record) => commit([{ key: prefix + record.guest, value: record }]),
    remove: (guests) => commit(guests.map((guest) => ({ key: prefix + guest, value: undefined }))),
  };
}
