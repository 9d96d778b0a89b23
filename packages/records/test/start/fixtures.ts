import type { RecordedDisk, RecordedFirmware, StoredRecord } from "../../src/state-record.ts";

export const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";

export function record(change: Partial<StoredRecord> = {}): StoredRecord {
  const { guest = "db1" } = change;
  const xml = `<domain><name>${guest}</name><uuid>${uuid}</uuid></domain>`;
  return { guest, uuid, epoch: 1, serial: 1, host: "h1", xml, disks: [], firmware: [], applied: false, ...change };
}

export function disk(place: string, change: Partial<RecordedDisk> = {}): RecordedDisk {
  return {
    target: "vda",
    source: { type: "file", place, servers: [] },
    backing: [],
    shared: false,
    ids: ["a"],
    ...change,
  };
}

export function tpm(change: Partial<RecordedFirmware> = {}): RecordedFirmware {
  return { kind: "tpm", path: "/tpm", isDirectory: true, shared: false, ids: ["t"], ...change };
}
