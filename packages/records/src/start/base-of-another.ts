import { type GuestId, versionHost } from "@berth/claims";
import { definedDisks } from "../disk-users.ts";
import type { FoundDisk } from "../disks.ts";
import { guestsOfUuid } from "../identity/known-guests.ts";
import { type MeaningPorts, meantRecord } from "../identity/promise-meaning.ts";
import type { RecordStore } from "../record-store.ts";
import { idOf, type StoredRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf, isNewDisk } from "../written-disks.ts";
import { silentStorage } from "./chain-check.ts";
import { aliasesOf, isUnmounted, type LinkPorts } from "./new-disks.ts";

export interface DependentPorts extends LinkPorts, MeaningPorts {
  readonly records: MeaningPorts["records"] & LinkPorts["records"] & Pick<RecordStore, "backedBy" | "withDiskAt">;
}

export interface Harm {
  readonly why: string;
  /** Set if a present guest would lose data, which no operator can accept. */
  readonly remedy?: string;
}

/**
 * Objects if a guest would begin to write to an image on which a guest is built, or to a disk by a second path.
 * @param beside the disks that the guest has together with those of `xml`
 * @param inspected what this host has at the paths of the disks of `xml`, if the caller has looked
 */
export function* baseOfAnother(
  ports: DependentPorts,
  guest: GuestId,
  xml: string,
  { beside, inspected }: { beside?: readonly string[]; inspected?: readonly FoundDisk[] | undefined } = {},
): Task<Harm | undefined> {
  const [own, disks] = [meantRecord(ports, guest), disksOf(xml)];
  const present = beside ?? disks.map(({ source }) => source.place);
  const places: string[] = [];
  const mayHaveChanged = ports.realPath !== undefined && disks.some(({ source }) => !isNewDisk(own, source.place));
  const here = inspected ?? (mayHaveChanged ? yield* ports.inspectDisks(disks.map(({ source }) => source)) : []);
  for (const [index, { target, source }] of disks.entries()) {
    const [{ place }, inode] = [source, here[index]?.inode];
    const isNew = isNewDisk(own, place) || (mayHaveChanged && isReplaced(own, place, inode));
    // A failover only continues the writes to these disks, so a refusal would save nothing.
    if (!isNew && own?.extension?.off === undefined) continue;
    const mayHaveAlias = inode !== undefined && ports.records.pathsWithInode(inode).some((path) => path !== place);
    const aliases = isNew || mayHaveAlias ? yield* aliasesOf(ports, undefined, place) : [place];
    if ("unreadable" in aliases) return { why: silentStorage(aliases.unreadable) };
    places.push(...aliases);
    // The home of a stopped guest records a replaced file, which is then no longer new.
    if (!isNew && (aliases.length === 1 || definedDisks(xml).some((disk) => disk.place === place && !disk.exclusive)))
      continue;
    // Later claims of a disk on a share know only its path, so all its guests must use the same one.
    for (const path of aliases.filter((each) => each !== place)) {
      const users = otherUsers(ports, guest, path);
      const why = `its disk ${place} is the same image as ${path}, which is the disk of`;
      if (users.some((user) => isCurrent(ports, user)))
        return { why: `${why} another guest`, remedy: "give it a copy, or name that path to hand the disk over" };
      if (isNew && users.length > 0) return { why: `${why} a deleted guest, and a rollback could bring that one back` };
    }
    const twin = own?.disks.find(
      (disk) =>
        disk.target !== target &&
        disk.source.place !== place &&
        present.includes(disk.source.place) &&
        [disk.source.place, ...disk.backing].some((path) => aliases.includes(path)),
    );
    if (twin !== undefined)
      return { why: `its disk ${place} is already an image of its disk ${twin.target}`, remedy: "give it a copy" };
  }
  for (const place of places)
    for (const other of [...ports.records.backedBy(place), ...ports.records.displaced]) {
      const isHere = other.host === versionHost(ports.self);
      const overlays = other.disks.filter(({ backing, shared }) => backing.includes(place) && (shared || isHere));
      if (overlays.length === 0 || (own && idOf(own) === idOf(other)) || !isCurrent(ports, other)) continue;
      // Nothing records the deletion of a displaced guest's disks.
      const found = yield* ports.inspectDisks(overlays.map((each) => each.source));
      const isDeleted = (path: string, index: number) =>
        found[index]?.status.is === "missing" && !isUnmounted(other, path, found[index]);
      if (overlays.map((each) => each.source.place).every(isDeleted)) continue;
      const whose = meantRecord(ports, other.guest) === other ? other.guest : `an earlier guest named ${other.guest}`;
      const why = `its disk ${place} is a backing image of ${whose}, whose data a write to it would corrupt`;
      const hasRun = overlays.some((each) => !isNewDisk(other, each.source.place));
      return hasRun ? { why, remedy: "use a clone of it instead, or first delete that guest" } : { why };
    }
  return undefined;
}

/** Objects if a disk that the guest has never had is another's. A start needs no such check, because it claims the disk. */
export function diskOfAnother(ports: DependentPorts, guest: GuestId, xml: string): string | undefined {
  const own = meantRecord(ports, guest);
  for (const { source } of disksOf(xml).filter((disk) => isNewDisk(own, disk.source.place))) {
    const isSame = ({ host, disks }: StoredRecord) =>
      host === versionHost(ports.self) || disks.some((disk) => disk.shared && disk.source.place === source.place);
    const user = otherUsers(ports, guest, source.place).find((each) => isCurrent(ports, each) && isSame(each));
    if (user !== undefined) return `its disk ${source.place} is a disk of ${user.guest}`;
  }
  return undefined;
}

/** A record under one of the guest's former names is its own. */
function otherUsers(ports: DependentPorts, guest: GuestId, path: string): readonly StoredRecord[] {
  const own = meantRecord(ports, guest);
  return ports.records.withDiskAt(path).filter((each) => each.guest !== guest && !(own && idOf(own) === idOf(each)));
}

function isCurrent(ports: DependentPorts, other: StoredRecord): boolean {
  return guestsOfUuid(ports, other.uuid).some(({ record, state }) => record === other && state !== "deleted");
}

/** Whether the path leads to another file than in the last run, as a link does that was pointed elsewhere. */
function isReplaced(own: StoredRecord | undefined, place: string, inode: string | undefined): boolean {
  const recorded = own?.disks.find(({ source }) => source.place === place)?.inode;
  return inode !== undefined && inode !== (recorded ?? inode);
}
