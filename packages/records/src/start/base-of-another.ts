import { type GuestId, versionHost } from "@berth/claims";
import { guestsOfUuid } from "../identity/known-guests.ts";
import { type MeaningPorts, meantRecord } from "../identity/promise-meaning.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordStore } from "../record-store.ts";
import { idOf, type StoredRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf } from "../written-disks.ts";

export interface DependentPorts extends MeaningPorts, Pick<DiskPorts, "inspectDisks"> {
  readonly records: MeaningPorts["records"] & Pick<RecordStore, "backedBy">;
}

/** Objects if a guest would begin to write to an image on which another guest is built. */
export function* baseOfAnother(ports: DependentPorts, guest: GuestId, xml: string): Task<string | undefined> {
  const own = meantRecord(ports, guest);
  // A failover only continues the writes to these disks, so a refusal would save nothing.
  const continued = own?.extension?.off === undefined ? (own?.disks ?? []).map(({ source }) => source.place) : [];
  const isCurrent = (other: StoredRecord) =>
    guestsOfUuid(ports, other.uuid).some(({ record, state }) => record === other && state !== "deleted");
  for (const { source } of disksOf(xml).filter((disk) => !continued.includes(disk.source.place)))
    for (const other of [...ports.records.backedBy(source.place), ...ports.records.displaced]) {
      const isHere = other.host === versionHost(ports.self);
      const overlays = other.disks.filter(
        ({ backing, shared }) => backing.includes(source.place) && (shared || isHere),
      );
      if (overlays.length === 0 || (own && idOf(own) === idOf(other)) || !isCurrent(other)) continue;
      // Nothing records the deletion of a displaced guest's disks.
      const found = yield* ports.inspectDisks(overlays.map((each) => each.source));
      if (found.every(({ status }) => status.is === "missing")) continue;
      const whose = meantRecord(ports, other.guest) === other ? other.guest : `an earlier guest named ${other.guest}`;
      return `its disk ${source.place} is a backing image of ${whose}, whose data a write to it would corrupt`;
    }
  return undefined;
}
