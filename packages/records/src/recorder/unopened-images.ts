import { isSameDisk } from "../disks.ts";
import type { RecordedDisk, StateRecord } from "../state-record.ts";

/**
 * Returns the images of a guest that is off with which it has never run. An image that was only moved is not among
 * them, and neither is a snapshot above one that the guest has written.
 */
export function unopenedImages(disks: readonly RecordedDisk[], held: StateRecord | undefined): readonly string[] {
  const { bases = [], unopened = [] } = held?.extension ?? {};
  const opened = [
    ...(held?.disks ?? []).map((disk) => ({ ...disk, path: disk.source.place })),
    ...bases.filter(({ isWritten }) => isWritten),
  ].filter(({ path }) => !unopened.includes(path));
  return disks.flatMap((disk) => {
    const chain = [disk.source.place, ...disk.backing];
    return opened.some((image) => chain.includes(image.path) || isSameDisk(image, disk)) ? [] : chain;
  });
}
