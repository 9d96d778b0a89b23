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
import { formerDisksOn, formerOverlayOn } from "./former-bases.ts";
import { aliasesOf, isUnmounted, type LinkPorts } from "./new-disks.ts";

export interface DependentPorts extends LinkPorts, MeaningPorts {
  readonly records: MeaningPorts["records"] &
    LinkPorts["records"] &
    Pick<RecordStore, "backedBy" | "formerlyBackedBy" | "withDiskAt">;
}

export interface Harm {
  readonly why: string;
  /** Set if a present guest would lose data, which no operator can accept. */
  readonly remedy?: string;
  /** Storage did not respond, so there may be no harm. */
  readonly isUnknown?: true;
}

interface Circumstances {
  /** The disks that the guest has together with those of the definition. */
  readonly beside?: readonly string[];
  /** What this host has at the paths of the definition's disks, if the caller has looked. */
  readonly inspected?: readonly FoundDisk[] | undefined;
  readonly onlyReads?: boolean;
}

/** Objects if a guest would begin to write to an image on which a guest is built, or to use a disk by a second path. */
export function* baseOfAnother(
  ports: DependentPorts,
  guest: GuestId,
  xml: string,
  { beside, inspected, onlyReads }: Circumstances = {},
): Task<Harm | undefined> {
  const [own, disks] = [meantRecord(ports, guest), disksOf(xml)];
  const present = beside ?? disks.map(({ source }) => source.place);
  const places: { readonly place: string; readonly isNew: boolean; readonly writtenMs: number | undefined }[] = [];
  const mayHaveChanged = ports.realPath !== undefined && disks.some(({ source }) => !isNewDisk(own, source.place));
  const here = inspected ?? (mayHaveChanged ? yield* ports.inspectDisks(disks.map(({ source }) => source)) : []);
  for (const [index, { target, source }] of disks.entries()) {
    const [{ place }, inode] = [source, here[index]?.inode];
    const isNew = isNewDisk(own, place) || (mayHaveChanged && isReplaced(own, place, inode));
    // A failover only continues the writes to these disks, so a refusal would save nothing.
    if (!isNew && own?.extension?.off === undefined) continue;
    const mayHaveAlias = inode !== undefined && ports.records.pathsWithInode(inode).some((path) => path !== place);
    const aliases = isNew || mayHaveAlias ? yield* aliasesOf(ports, undefined, place) : [place];
    if ("unreadable" in aliases) return { why: silentStorage(aliases.unreadable), isUnknown: true };
    const writtenMs = isNew ? Number.NEGATIVE_INFINITY : own?.extension?.sizes?.[place]?.stoppedMs;
    places.push(...aliases.map((path) => ({ place: path, isNew, writtenMs })));
    // Later claims of a disk on a share know only its path, so all its guests must use the same one.
    for (const path of aliases.filter((each) => each !== place)) {
      const users = otherUsers(ports, guest, path);
      const current = users.filter((user) => isCurrent(ports, user));
      const why = `its disk ${place} is the same image as ${path}, which is the disk of`;
      if (current.length > 0 && (isNew || !(yield* mayKeep(ports, xml, place, path, current))))
        return { why: `${why} another guest`, remedy: "give it a copy, or name that path to hand the disk over" };
      if (isNew && users.some((user) => stateOf(ports, user) === "deleted"))
        return { why: `${why} a deleted guest, and a rollback could bring that one back` };
    }
    const twin = own?.disks.find(
      (disk) =>
        disk.target !== target &&
        disk.source.place !== place &&
        present.includes(disk.source.place) &&
        [disk.source.place, ...disk.backing].some((path) => aliases.includes(path)),
    );
    if (isNew && twin !== undefined)
      return { why: `its disk ${place} is already an image of its disk ${twin.target}`, remedy: "give it a copy" };
  }
  if (onlyReads) return undefined;
  const isOther = (other: StoredRecord) => !(own && idOf(own) === idOf(other)) && isCurrent(ports, other);
  for (const { place } of places)
    for (const other of [...ports.records.backedBy(place), ...ports.records.displaced]) {
      const isHere = other.host === versionHost(ports.self);
      const overlays = other.disks.filter(({ backing, shared }) => backing.includes(place) && (shared || isHere));
      if (overlays.length === 0 || !isOther(other)) continue;
      // Nothing records the deletion of a displaced guest's disks.
      const found = yield* ports.inspectDisks(overlays.map((each) => each.source));
      const isDeleted = (path: string, index: number) =>
        found[index]?.status.is === "missing" && !isUnmounted(other, path, found[index]);
      if (overlays.map((each) => each.source.place).every(isDeleted)) continue;
      const whose = meantRecord(ports, other.guest) === other ? other.guest : `an earlier guest named ${other.guest}`;
      const why = `its disk ${place} is a backing image of ${whose}, whose data a write to it would corrupt`;
      const remedy = "use a clone of it instead, or first delete that guest with its disks";
      return overlays.some((each) => !isNewDisk(other, each.source.place)) ? { why, remedy } : { why };
    }
  for (const { place, isNew, writtenMs } of places)
    for (const other of ports.records.formerlyBackedBy(place).filter(isOther)) {
      const overlay = yield* formerOverlayOn(ports, other, place, writtenMs);
      if (overlay?.is === "intact")
        return {
          why: `its disk ${place} is the base of ${overlay.path}, a former disk of ${other.guest} that a write would corrupt`,
        };
      // Retired storage would otherwise block every start of a template.
      if (overlay?.is === "away" && isNew) return { why: silentStorage(overlay.path), isUnknown: true };
    }
  return undefined;
}

/** Whether a guest other than this one has left the overlay on `base`. */
export function isFormerDiskOfAnother(ports: DependentPorts, guest: GuestId, overlay: string, base: string): boolean {
  const own = meantRecord(ports, guest);
  const others = ports.records.formerlyBackedBy(base).filter((other) => !(own && idOf(own) === idOf(other)));
  return others.some((other) => isCurrent(ports, other) && formerDisksOn(other, base).includes(overlay));
}

/**
 * Whether a guest may go on using a disk that others have at `alias`. The home of a stopped guest records a link that
 * was pointed elsewhere, so neither disk need be new. The guest that names the file itself then keeps it.
 */
function* mayKeep(
  ports: DependentPorts,
  xml: string,
  place: string,
  alias: string,
  users: readonly StoredRecord[],
): Task<boolean> {
  if (definedDisks(xml).some((disk) => disk.place === place && !disk.exclusive)) return true;
  if (ports.realPath === undefined || users.some(({ extension }) => extension?.off === undefined)) return false;
  return (yield* ports.realPath(alias)) === place;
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
  return (stateOf(ports, other) ?? "deleted") !== "deleted";
}

/** Undefined if the guest has a newer record, as under another name. */
function stateOf(ports: DependentPorts, other: StoredRecord) {
  return guestsOfUuid(ports, other.uuid).find(({ record }) => record === other)?.state;
}

/** Whether the path leads to another file than in the last run, as a link does that was pointed elsewhere. */
function isReplaced(own: StoredRecord | undefined, place: string, inode: string | undefined): boolean {
  const recorded = own?.disks.find(({ source }) => source.place === place)?.inode;
  return inode !== undefined && inode !== (recorded ?? inode);
}
