import { type GuestId, versionHost } from "@berth/claims";
import { guestsOfUuid } from "../identity/known-guests.ts";
import { type MeaningPorts, meantRecord } from "../identity/promise-meaning.ts";
import type { RecordStore } from "../record-store.ts";
import type { StoredRecord } from "../state-record.ts";
import { disksOf } from "../written-disks.ts";

export interface DependentPorts extends MeaningPorts {
  readonly records: MeaningPorts["records"] & Pick<RecordStore, "backedBy">;
}

/** Objects if a guest that was off would write to an image on which another guest was built meanwhile. */
export function baseOfAnother(ports: DependentPorts, guest: GuestId, xml: string): string | undefined {
  const own = meantRecord(ports, guest);
  // A failover only continues the writes, so a refusal would save nothing.
  if (own !== undefined && own.extension?.off === undefined) return undefined;
  const isCurrent = (other: StoredRecord) => guestsOfUuid(ports, other.uuid).some(({ record }) => record === other);
  for (const { source } of disksOf(xml)) {
    const user = ports.records.backedBy(source.place).find((other) => {
      const disks = other.disks.filter(({ backing }) => backing.includes(source.place));
      const isHere = other.host === versionHost(ports.self) || disks.some(({ shared }) => shared);
      return other.guest !== guest && other.uuid !== own?.uuid && isHere && isCurrent(other);
    });
    if (user !== undefined)
      return `its disk ${source.place} is a backing image of ${user.guest}, whose data a write to it would corrupt`;
  }
  return undefined;
}
