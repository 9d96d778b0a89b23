/** Tells a guest from the others that have had its name, its UUID or its paths. Its record and its backups state the id. */
import { isSameDisk } from "./disks.ts";
import { returningGuest } from "./displaced-guests.ts";
import type { ExtensionChange } from "./record-extension.ts";
import type { StateRecord } from "./state-record.ts";

type Described = Pick<StateRecord, "guest" | "uuid" | "disks" | "firmware" | "extension">;

/** Decides whether the record that follows `last` is that of the same guest, of an earlier one, or of a new one. */
export function identify(next: Described, last: StateRecord | undefined, randomId: () => string): ExtensionChange {
  const [before, off] = [last?.extension, next.extension?.off];
  if (off === "deleted") return { id: undefined, wasRemoved: undefined };
  const wasRemoved = before?.off === "removed" || before?.wasRemoved === true;
  const isSame =
    last?.uuid === next.uuid &&
    before?.off !== "deleted" &&
    before?.deletedEpoch === next.extension?.deletedEpoch &&
    (!wasRemoved || continuesOn(next, last));
  if (!isSame) return { id: returningGuest(next, last)?.id ?? randomId(), wasRemoved: undefined };
  return { id: before?.id, wasRemoved: (wasRemoved && off !== undefined) || undefined };
}

/** Only the first disk counts, because a successor may be given a kept disk as a further one. */
function continuesOn({ disks: [first] }: Described, { disks }: StateRecord): boolean {
  if (first === undefined || disks.length === 0) return true;
  return disks.some((kept) => {
    const isComparable = kept.ids.length > 0 && first.ids.length > 0;
    return isComparable ? isSameDisk(kept, first) : kept.source.place === first.source.place;
  });
}
