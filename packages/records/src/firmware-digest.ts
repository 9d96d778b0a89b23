/**
 * A record names its firmware state by digest, so that a copy without the files, as a witness has it, still says which
 * files are current. The digest is one of the entry's `ids`, which every release stores and forwards unchanged.
 */
import type { RecordedFirmware } from "./state-record.ts";

const prefix = "content ";

export function withDigest(firmware: RecordedFirmware, digest: (text: string) => string): RecordedFirmware {
  if (firmware.files === undefined) return firmware;
  return { ...firmware, ids: [...firmware.ids, prefix + digest(JSON.stringify(firmware.files))] };
}

export function hasSameContent(one: RecordedFirmware, other: RecordedFirmware): boolean {
  return one.ids.some((id) => id.startsWith(prefix) && other.ids.includes(id));
}

/** Returns the entry without what identifies its file, so that no host takes its own file for the original. */
export function contentOnly(firmware: RecordedFirmware): RecordedFirmware {
  return { ...firmware, ids: firmware.ids.filter((id) => id.startsWith(prefix)), inode: "" };
}
