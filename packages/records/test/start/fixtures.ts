import { leftDisksElement, leftDisksNote, writeInline } from "@berth/domain-xml";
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

/** A definition on the disk `place`, whose note says that a move has left `left`. */
export function movedDefinition(place: string, left: string, copy?: { place: string; epoch: number }): string {
  const note = writeInline(leftDisksElement([{ target: "vda", source: left, copy }]))
    .replaceAll(/(?<=<\/?)(?=disk)/g, `${leftDisksNote.prefix}:`)
    .replace(">", ` xmlns:${leftDisksNote.prefix}='${leftDisksNote.namespace}'>`);
  const devices = `<disk type='file'><source file='${place}'/><target dev='vda'/></disk>`;
  return `<domain><name>db1</name><metadata>${note}</metadata><devices>${devices}</devices></domain>`;
}

export function tpm(change: Partial<RecordedFirmware> = {}): RecordedFirmware {
  return { kind: "tpm", path: "/tpm", isDirectory: true, shared: false, ids: ["t"], ...change };
}
