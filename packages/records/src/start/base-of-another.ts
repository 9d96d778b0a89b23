import { type GuestId, versionHost } from "@berth/claims";
import { guestsOfUuid } from "../identity/known-guests.ts";
import { type MeaningPorts, meantRecord } from "../identity/promise-meaning.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordStore } from "../record-store.ts";
import { idOf, type StoredRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import { aliasesOf, type LinkPorts } from "./new-disks.ts";

export interface DependentPorts extends LinkPorts, MeaningPorts, Pick<DiskPorts, "inspectDisks"> {
  readonly records: MeaningPorts["records"] & Pick<RecordStore, "backedBy" | "isDiskOfAnother">;
}

/** Objects if a guest would begin to write to an image on which another guest is built, or through a link to its disk. */
export function* baseOfAnother(ports: DependentPorts, guest: GuestId, xml: string): Task<string | undefined> {
  const own = meantRecord(ports, guest);
  // A failover only continues the writes to these disks, so a refusal would save nothing.
  const continued = own?.extension?.off === undefined ? (own?.disks ?? []).map(({ source }) => source.place) : [];
  const isCurrent = (other: StoredRecord) =>
    guestsOfUuid(ports, other.uuid).some(({ record, state }) => record === other && state !== "deleted");
  const places: string[] = [];
  for (const { source } of disksOf(xml).filter((disk) => !continued.includes(disk.source.place))) {
    const [, target] = yield* aliasesOf(ports, own, source.place);
    // The claim of a disk on a share knows only its path.
    if (target !== undefined && ports.records.isDiskOfAnother(target, guest))
      return `its disk ${source.place} is a link to ${target}, which is the disk of another guest`;
    places.push(source.place, ...(target === undefined ? [] : [target]));
  }
  for (const place of places)
    for (const other of [...ports.records.backedBy(place), ...ports.records.displaced]) {
      const isHere = other.host === versionHost(ports.self);
      const overlays = other.disks.filter(({ backing, shared }) => backing.includes(place) && (shared || isHere));
      if (overlays.length === 0 || (own && idOf(own) === idOf(other)) || !isCurrent(other)) continue;
      // Nothing records the deletion of a displaced guest's disks.
      const found = yield* ports.inspectDisks(overlays.map((each) => each.source));
      if (found.every(({ status }) => status.is === "missing")) continue;
      const whose = meantRecord(ports, other.guest) === other ? other.guest : `an earlier guest named ${other.guest}`;
      return `its disk ${place} is a backing image of ${whose}, whose data a write to it would corrupt`;
    }
  return undefined;
}
