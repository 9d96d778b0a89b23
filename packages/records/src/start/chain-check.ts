/** Keeps a guest from starting on an image that has a newer overlay, or on an outdated copy. */

import { type GuestId, versionHost } from "@berth/claims";
import type { WrittenDisk } from "@berth/domain-xml";
import { fileName } from "@berth/model";
import { type FoundDisk, isSameImage, sourceAt } from "../disks.ts";
import type { BasePorts, DiskPorts } from "../ports.ts";
import type { StateRecord, StoredRecord } from "../state-record.ts";
import { all, type Task } from "../task.ts";
import { chainOf, disksOf } from "../written-disks.ts";
import { belowOverlay } from "./data-check.ts";
import { aliasesOf, formerOverlays, type LinkPorts, type PathSearch } from "./new-disks.ts";
import { outdatedCopy } from "./outdated-copy.ts";

export type KnownPaths = Pick<ReadonlySet<string>, "has">;

export interface ChainPorts
  extends LinkPorts,
    Pick<BasePorts, "self">,
    Pick<DiskPorts, "inspectDisks" | "backingChain"> {
  readonly records: LinkPorts["records"] & {
    isDiskOfAnother(path: string, guest: GuestId): boolean;
  };
  /** Finds newer images that are backed by `path` and are not `known`. Undefined if the storage does not respond. */
  newerOverlays(path: string, known: KnownPaths): Task<readonly string[] | undefined>;
}

export interface Overlay {
  readonly target: string;
  readonly path: string;
}

export interface ChainVerdict {
  readonly obstacle: string | undefined;
  readonly overlays?: readonly Overlay[];
  /** What this host has at the paths of the definition's disks, if the check has got that far. */
  readonly inspected?: readonly FoundDisk[];
}

/** Ends the name of an overlay that only keeps the guest from starting while a revert changes its disks. */
export const barrierSuffix = ".berth-revert";

/** Tolerance for a retired overlay's modification time: QEMU may update the header while it closes the file. */
const closingMs = 2_000;

/**
 * Checks whether the final definition would write to an image below a snapshot. The check works without a record,
 * because an overlay may be known only to the old owner's libvirt: after a power cut between a snapshot and its
 * record, with an owner on an earlier release, or in a restored fleet.
 *
 * @param passed the barrier of the revert that this start belongs to
 */
export function* checkChain(
  ports: ChainPorts,
  guest: GuestId,
  record: StoredRecord | undefined,
  xml: string,
  passed?: string,
): Task<ChainVerdict> {
  const outdated = record && outdatedCopy(record, xml);
  if (outdated !== undefined) return { obstacle: outdated };
  const starting = disksOf(xml);
  const reverted = record === undefined ? [] : revertedDisks(ports, record, starting);
  const below =
    record && belowOverlay({ ...record, disks: record.disks.filter((disk) => !reverted.includes(disk)) }, starting);
  if (below !== undefined || starting.length === 0) return { obstacle: below };
  const own = new Set([passed, ...starting.map(({ source }) => source.place), ...reverted.flatMap(chainOf)]);
  const known = { has: (path: string) => own.has(path) || ports.records.isDiskOfAnother(path, guest) };
  const inspected = yield* ports.inspectDisks(starting.map(({ source }) => source));
  const overlays: Overlay[] = [];
  for (const [index, { target }] of starting.entries()) {
    const { path, inode } = inspected[index] ?? {};
    const found = path === undefined || inode === undefined ? [] : yield* overlaysOf(ports, record, path, known);
    if ("unreadable" in found) return { obstacle: silentStorage(found.unreadable) };
    overlays.push(...found.map((overlay) => ({ target, path: overlay })));
  }
  const barrier = overlays.find(isBarrier);
  if (barrier !== undefined)
    return { obstacle: `a revert to a snapshot is unfinished, as ${barrier.path} shows`, overlays };
  const named = overlays.map(({ target, path }) => `${path} on its disk ${target}`).join(" and ");
  if (named === "") return { obstacle: undefined, inspected };
  return { obstacle: `it would start below a newer overlay: ${named}`, overlays };
}

export function isBarrier({ path }: Overlay): boolean {
  return path.endsWith(barrierSuffix);
}

/**
 * Whether `xml` has a disk on a newer overlay, or a chain of them, above a disk that the record names.
 * @param onUnknown called if storage that could hold such an overlay does not respond
 */
export function* isAboveRecord(
  ports: ChainPorts,
  record: StateRecord,
  xml: string,
  onUnknown: (why: string) => void,
): Task<boolean> {
  const [recorded, defined] = [disksOf(record.xml), disksOf(xml)];
  const replaced = onlyIn(recorded, defined);
  if (replaced.length === 0) return false;
  const [below, tops] = yield* all([pathsOf(ports, replaced), pathsOf(ports, onlyIn(defined, recorded))]);
  const known = { has: (path: string) => ports.records.isDiskOfAnother(path, record.guest) };
  const recordedPaths = new Set(below);
  // The iteration also visits the overlays that are added meanwhile.
  for (const path of below) {
    const found = yield* newerOverlays(ports, record, path, known);
    if (found === undefined) onUnknown(silentStorage(path));
    for (const overlay of found ?? []) below.add(overlay);
  }
  for (const top of tops) {
    if (below.has(top)) return true;
    // The search above misses an overlay in another directory, but finds the newer one below it.
    const chain = below.size > recordedPaths.size ? yield* ports.backingChain(top) : undefined;
    if (chain?.some((path) => below.has(path) && !recordedPaths.has(path))) return true;
  }
  return false;
}

/** The recorded disks that the last owner leaves for one of their backing images, as a revert to a snapshot does. */
function revertedDisks(
  ports: ChainPorts,
  { host, applied, disks, extension }: StoredRecord,
  starting: readonly WrittenDisk[],
) {
  const images = applied && host === versionHost(ports.self) ? (extension?.history?.revertsTo ?? []) : [];
  const targets = starting.map(({ source }) => source.place).filter((place) => images.includes(place));
  return disks.filter(({ backing }) => targets.some((place) => backing.includes(place)));
}

/** Returns the overlays that a write to the disk would corrupt. @param canWait whether the guest runs without the disk */
export function* overlaysOf(
  ports: ChainPorts,
  record: StateRecord | undefined,
  disk: string,
  known: KnownPaths,
  canWait = false,
): Task<PathSearch> {
  const aliases = yield* aliasesOf(ports, record, disk);
  if ("unreadable" in aliases) return aliases;
  const overlays = new Set<string>();
  for (const path of aliases) {
    const newer = yield* newerOverlays(ports, record, path, known);
    if (newer === undefined) return { unreadable: disk };
    for (const each of newer) overlays.add(each);
  }
  const former = yield* formerOverlays(ports, record, disk, canWait);
  if ("unreadable" in former) return former;
  return [...new Set([...overlays, ...former])].filter((each) => !known.has(each));
}

/** Finds newer overlays of `path`. Skips those that the guest has left, unless written again, as by a later backup. */
function* newerOverlays(
  ports: ChainPorts,
  record: StateRecord | undefined,
  path: string,
  known: KnownPaths,
): Task<readonly string[] | undefined> {
  const { backupFiles = [], retired = [] } = record?.extension ?? {};
  const found = (yield* ports.newerOverlays(path, known))?.filter((each) => !backupFiles.includes(each));
  // The record may name the same directory by another path.
  const left = [
    ...retired,
    ...backupFiles.map((file) => ({ path: file, modifiedMs: Number.POSITIVE_INFINITY })),
  ].filter((each) => found?.some((overlay) => fileName(overlay) === fileName(each.path)));
  if (found === undefined || left.length === 0) return found;
  const inspected = yield* ports.inspectDisks([...left.map((each) => each.path), ...found].map(sourceAt));
  const unused = left.flatMap(({ modifiedMs }, index) =>
    (inspected[index]?.stamp?.modifiedMs ?? Number.POSITIVE_INFINITY) <= modifiedMs + closingMs
      ? [inspected[index]]
      : [],
  );
  return found.filter((_, index) => !unused.some((each) => isSameImage(each, inspected[left.length + index])));
}

function* pathsOf(ports: ChainPorts, disks: readonly WrittenDisk[]): Task<Set<string>> {
  const inspected = yield* ports.inspectDisks(disks.map(({ source }) => source));
  return new Set(inspected.flatMap(({ path, inode }) => (inode === undefined ? [] : (path ?? []))));
}

export function silentStorage(path: string | undefined): string {
  return `the storage of its disk ${path} does not respond`;
}

function onlyIn(disks: readonly WrittenDisk[], others: readonly WrittenDisk[]): readonly WrittenDisk[] {
  return disks.filter((disk) => !others.some(({ source }) => source.place === disk.source.place));
}
