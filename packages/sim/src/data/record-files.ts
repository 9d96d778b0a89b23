/** Keeps state records on a host's disk, beside the records of the protocol. */

import type { StorePorts } from "@berth/records/record-store";
import { idOf, type StoredRecord } from "@berth/records/state-record";
import { sleep, type Task } from "@berth/records/task";
import type { Disk, DiskWrite } from "../host/disk.ts";
import type { PortCalls } from "./port-calls.ts";
import { PortError } from "./port-error.ts";

const prefix = "state-record/";
const displacedPrefix = "replaced/";

export function isDisplacedKey(key: string): boolean {
  return key.startsWith(displacedPrefix);
}

export function displacedRecords(disk: Disk): readonly StoredRecord[] {
  return [...disk.records].flatMap(([key, value]) => (isDisplacedKey(key) ? (value as StoredRecord) : []));
}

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
    *write({ displaced = [], ...record }) {
      for (const each of displaced) yield* commit([{ key: displacedPrefix + idOf(each), value: each }]);
      yield* commit([{ key: prefix + record.guest, value: record }]);
    },
    remove: (guests) => commit(guests.map((guest) => ({ key: prefix + guest, value: undefined }))),
  };
}
