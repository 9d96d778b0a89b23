import type { StateVersion } from "@berth/claims";
import { mapDisks, parseXml, type WrittenDisk, withoutChildren, writeXml } from "@berth/domain-xml";
import type { DiskFingerprint } from "../disks.ts";
import { extended } from "../record-extension.ts";
import type { StateRecord } from "../state-record.ts";
import { disksOf } from "../written-disks.ts";

interface ReceivedCopy extends DiskFingerprint {
  readonly path: string;
  /** Identifies a pool volume, for which a record has no path. Earlier releases do not store it. */
  readonly target?: string | undefined;
}

/** The local disks that a completed live migration copied to this host, from the run that `epoch` and `host` name. */
export interface ReceivedDisks extends Pick<StateVersion, "epoch" | "host"> {
  readonly copies: readonly ReceivedCopy[];
}

/**
 * Returns the record with the received copies in place of their originals. A destination that fails just after the
 * handover has not recorded its copies, so the record still names the originals, which the source has set aside.
 */
export function withReceivedDisks<Held extends StateRecord>(record: Held, received: ReceivedDisks | undefined): Held {
  if (!record.disks.some((disk) => copyOf(disk, record, received))) return record;
  const disks = record.disks.map((disk) => {
    const copy = copyOf(disk, record, received);
    if (copy === undefined) return disk;
    return { target: disk.target, source: disk.source, backing: [], shared: copy.shared, ids: copy.ids };
  });
  const bases = record.extension?.bases?.filter(({ path }) => disks.some(({ backing }) => backing.includes(path)));
  // A copy may have another length than its original.
  const copied = record.disks.filter((disk) => copyOf(disk, record, received)).map(({ source }) => source.place);
  const sizes = Object.entries(record.extension?.sizes ?? {}).filter(([place]) => !copied.includes(place));
  return extended({ ...record, disks }, { bases, sizes: Object.fromEntries(sizes) });
}

/**
 * Removes the backing images that a definition names below received copies. A copy is one image, and its unallocated
 * parts must read as zeros.
 */
export function withFlatCopies(xml: string, record: StateRecord, received: ReceivedDisks | undefined): string {
  if (received === undefined) return xml;
  const places = record.disks.filter((disk) => copyOf(disk, record, received)).map(({ source }) => source.place);
  const stacked = disksOf(xml).filter(({ source, backing }) => backing.length > 0 && places.includes(source.place));
  const parse = stacked.length > 0 ? parseXml(xml) : undefined;
  if (parse?.ok !== true) return xml;
  return writeXml(
    mapDisks(parse.root, (disk, target) =>
      stacked.some((each) => each.target === target) ? withoutChildren(disk, "backingStore") : disk,
    ),
  );
}

function copyOf({ source, target }: WrittenDisk, record: StateRecord, received: ReceivedDisks | undefined) {
  if (received?.host !== record.host || received.epoch !== record.epoch) return undefined;
  return received.copies.find((copy) =>
    source.type === "volume" ? copy.target === target : copy.path === source.place,
  );
}
