/** Reads from state records which guests use a disk that policy has given to another guest. */

import { type GuestDisk, guestDisks, parseXml } from "@berth/domain-xml";
import { type DiskFingerprint, isSameDisk } from "./disks.ts";
import type { RecordedDisk, StateRecord } from "./state-record.ts";

export interface WantedDisk {
  readonly fingerprint: DiskFingerprint;
  /** Whether a source leads to the disk on this host. */
  isAt(source: RecordedDisk["source"]): boolean;
}

type DiskRecord = Pick<StateRecord, "xml" | "disks">;

export function definedDisks(xml: string): readonly GuestDisk[] {
  const parse = parseXml(xml);
  return parse.ok ? guestDisks(parse.root) : [];
}

/** Whether the guest's process had the disk, and not as a shareable one. A local path names another file elsewhere. */
export function isAttached({ xml, disks }: DiskRecord, wanted: WantedDisk): boolean {
  return disks.some(
    (disk) =>
      (isSameDisk(disk, wanted.fingerprint) || (disk.shared && wanted.isAt(disk.source))) &&
      !definedDisks(xml).some(({ place, exclusive }) => place === disk.source.place && !exclusive),
  );
}

export function isDefined({ xml }: DiskRecord, wanted: WantedDisk): boolean {
  return definedDisks(xml).some((disk) => disk.exclusive && wanted.isAt(disk));
}

/**
 * Whether the guest that holds the disk's register has given the disk up. A disk in its definition may be about to be
 * attached, and a block commit writes to a backing image.
 */
export function isReleased(record: DiskRecord, wanted: WantedDisk): boolean {
  const isOpen = (disk: RecordedDisk) =>
    isSameDisk(disk, wanted.fingerprint) ||
    [disk.source.place, ...disk.backing].some((place) => wanted.isAt({ ...disk.source, place }));
  return !record.disks.some(isOpen) && !isDefined(record, wanted);
}
