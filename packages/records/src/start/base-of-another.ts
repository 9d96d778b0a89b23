import { type GuestId, versionHost } from "@berth/claims";
import { guestsOfUuid } from "../identity/known-guests.ts";
import { type MeaningPorts, meantRecord } from "../identity/promise-meaning.ts";
import type { RecordStore } from "../record-store.ts";
import { idOf, type StoredRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf, isNewDisk } from "../written-disks.ts";
import { silentStorage } from "./chain-check.ts";
import { aliasesOf, type LinkPorts } from "./new-disks.ts";

export interface DependentPorts extends LinkPorts, MeaningPorts {
  readonly records: MeaningPorts["records"] & Pick<RecordStore, "backedBy" | "isDiskOfAnother" | "pathsWithInode">;
}

/** Objects if a guest would begin to write to an image on which another guest is built, or to its disk by another path. */
export function* baseOfAnother(ports: DependentPorts, guest: GuestId, xml: string): Task<string | undefined> {
  const own = meantRecord(ports, guest);
  // A failover only continues the writes to these disks, so a refusal would save nothing.
  const isContinued = (place: string) => own?.extension?.off === undefined && !isNewDisk(own, place);
  const isCurrent = (other: StoredRecord) =>
    guestsOfUuid(ports, other.uuid).some(({ record, state }) => record === other && state !== "deleted");
  const places: string[] = [];
  for (const { source } of disksOf(xml).filter((disk) => !isContinued(disk.source.place))) {
    const aliases = yield* aliasesOf(ports, own, source.place);
    if ("unreadable" in aliases) return silentStorage(aliases.unreadable);
    // Later claims of a disk on a share know only its path, so all its guests must use the same one.
    const taken = aliases.find((path) => path !== source.place && ports.records.isDiskOfAnother(path, guest));
    if (taken !== undefined)
      return `its disk ${source.place} is the same image as ${taken}, which is the disk of another guest`;
    places.push(...aliases);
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
