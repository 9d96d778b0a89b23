import type { StateVersion } from "@berth/claims";
import type { DiskFingerprint } from "../disks.ts";
import { extended } from "../record-extension.ts";
import type { StateRecord } from "../state-record.ts";
import { disksOf } from "../written-disks.ts";

/** The local disks that a completed live migration copied to this host, from the run that `epoch` and `host` name. */
export interface ReceivedDisks extends Pick<StateVersion, "epoch" | "host"> {
  readonly copies: readonly (DiskFingerprint & { readonly path: string })[];
}

/**
 * Returns the record with the received copies in place of their originals. A destination that fails just after the
 * handover has not recorded its copies, so the record still names the originals, which the source has set aside.
 */
export function withReceivedDisks<Held extends StateRecord>(record: Held, received: ReceivedDisks | undefined): Held {
  if (received?.host !== record.host || received.epoch !== record.epoch) return record;
  const defined = disksOf(record.xml);
  const disks = record.disks.map((disk) => {
    const copy = received.copies.find(({ path }) => path === disk.source.place);
    // A copy is one image. Its unallocated parts must not be read from the backing images that the definition names.
    const namesBacking = defined.some(({ target, backing }) => target === disk.target && backing.length > 0);
    if (copy === undefined || namesBacking) return disk;
    return { target: disk.target, source: disk.source, backing: [], shared: copy.shared, ids: copy.ids };
  });
  const bases = record.extension?.bases?.filter(({ path }) => disks.some(({ backing }) => backing.includes(path)));
  return extended({ ...record, disks }, { bases });
}
