/**
 * Follows each disk from image to image, so that a start can tell which image has the guest's last writes. Policy names
 * a disk by a path, and so can name an original that the guest has left, or a copy that was made too early.
 */

import { diskSerial, disksByTarget, leftDisks, parseXml, type WrittenDisk } from "@berth/domain-xml";
import { fileName } from "@berth/model";
import { leftPlaces } from "./former-disks.ts";
import type { PromisedDisks } from "./ports.ts";
import { type DiskVersion, type LatestImage, rememberedMax } from "./record-extension.ts";
import type { StateRecord } from "./state-record.ts";
import { chainOf, disksOf, isNewDisk } from "./written-disks.ts";

export interface NextDisks {
  readonly xml: string;
  readonly disks: readonly WrittenDisk[];
  /** Whether the guest has run on the image, or on one of its backing images. */
  isOpened(place: string): boolean;
  /** What policy states now. Undefined if it does not promise the guest. */
  promised(): PromisedDisks | undefined;
}

export function isStated(promised: PromisedDisks | undefined, place: string): boolean {
  const { places = [], builtFile } = promised?.now ?? {};
  return places.includes(place) || (builtFile !== undefined && place.endsWith(`/${builtFile}`));
}

/** Returns the disks of a definition that are to replace images with the guest's last writes, once for each image. */
export function pendingMoves(record: StateRecord, xml = record.xml) {
  const disks = disksOf(xml);
  const versions = versionsAtStart(record, xml, disks);
  return disks.flatMap(({ target, source: { place } }) => {
    return originalsOf(versions[place])
      .filter(({ latest }) => versions[place]?.is !== "copy" || !isLeftByCommand(xml, target, latest))
      .filter(({ latest }) => !disks.some(({ source }) => source.place === latest))
      .map(({ latest }) => ({ target, place, latest }));
  });
}

/** Adds the disks of a definition with which the guest is yet to run. */
export function versionsAtStart(record: StateRecord, xml: string, disks: readonly WrittenDisk[]) {
  return diskVersions(record, {
    xml,
    disks,
    isOpened: (place) => !isNewDisk(record, place),
    promised: () => undefined,
  });
}

export function diskVersions(held: StateRecord | undefined, next: NextDisks): Record<string, DiskVersion> {
  if (held === undefined) return {};
  const versions = new Map(Object.entries(held.extension?.diskVersions ?? {}));
  for (const [before, after] of pairsOf(held.disks, next.disks)) follow(versions, held, before, after, next);
  // The check of overlays judges a return to a backing image, as by a revert or a merge.
  const added = next.disks.filter(
    ({ source: { place } }) =>
      (!next.isOpened(place) || isNewDisk(held, place)) && !held.disks.some(({ backing }) => backing.includes(place)),
  );
  const paired = added.map(({ source }) => versions.get(source.place)?.latest);
  const rank = ({ latest }: LatestImage) => Number(paired.includes(latest));
  for (const disk of added) {
    const originals = originalsFor(disk, held, next).toSorted((one, other) => rank(one) - rank(other));
    const unnoted = originals.flatMap(({ latest }) => (versions.has(latest) ? [] : latest));
    if (next.isOpened(disk.source.place)) leave(versions, unnoted, disk, next);
    else addOriginals(versions, disk.source.place, originals);
  }
  const promised = versions.size === 0 ? undefined : next.promised();
  const entries = [...versions].flatMap(([place, version]) => {
    const isUsed = next.disks.some(({ source }) => source.place === place);
    if (isUsed ? next.isOpened(place) : version.is === "copy") return [];
    const isWithdrawn = version.is === "stated" && promised !== undefined && !isStated(promised, place);
    return [[place, isWithdrawn ? { ...version, is: "left" as const } : version] as const];
  });
  return Object.fromEntries(entries.slice(-rememberedMax));
}

/** Matches the disks of two definitions, by the strongest evidence first. */
function pairsOf(earlier: readonly WrittenDisk[], later: readonly WrittenDisk[]) {
  const [gone, added] = [new Set(earlier), new Set(later)];
  const pairs: (readonly [WrittenDisk, WrittenDisk])[] = [];
  const nameOf = ({ source }: WrittenDisk) => fileName(source.place);
  const keys: ((disk: WrittenDisk) => string)[] = [
    ({ source }) => source.place,
    (disk) => `${disk.target} ${nameOf(disk)}`,
    nameOf,
    ({ target }) => target,
  ];
  for (const keyOf of keys)
    for (const before of gone) {
      const after = [...added].find((disk) => keyOf(disk) === keyOf(before));
      if (after === undefined) continue;
      pairs.push([before, after]);
      gone.delete(before);
      added.delete(after);
    }
  return pairs;
}

/** Neither a name nor a target proves what a new disk is a copy of, so it is any image that the guest leaves for it. */
function originalsFor(disk: WrittenDisk, held: StateRecord, next: NextDisks): readonly LatestImage[] {
  const used = new Set(next.disks.flatMap(chainOf));
  return held.disks.flatMap((before) => {
    const { place } = before.source;
    const version = held.extension?.diskVersions?.[place];
    const images = isNewDisk(held, place) ? originalsOf(version) : [{ latest: place, ...lastRunOn(held, before) }];
    const left = images.filter(({ latest }) => !used.has(latest));
    return left.length > 0 && serialOf(held.xml, before) === serialOf(next.xml, disk) ? left : [];
  });
}

export function originalsOf(version: DiskVersion | undefined): readonly LatestImage[] {
  if (version === undefined) return [];
  const { is, others = [], ...first } = version;
  return [first, ...others];
}

function addOriginals(versions: Map<string, DiskVersion>, place: string, images: readonly LatestImage[]): void {
  const known = versions.get(place);
  const unique = new Map([...originalsOf(known).slice(0, 1), ...images].map((image) => [image.latest, image]));
  const [first, ...others] = unique.values();
  if (first !== undefined)
    versions.set(place, { is: known?.is ?? "copy", ...first, ...(others.length > 0 && { others }) });
}

function follow(
  versions: Map<string, DiskVersion>,
  held: StateRecord,
  before: WrittenDisk,
  after: WrittenDisk,
  next: NextDisks,
): void {
  const [from, to] = [before.source.place, after.source.place];
  const hasRun = !isNewDisk(held, from);
  const latest = hasRun ? from : versions.get(from)?.latest;
  const isBeside = next.disks.some((disk) => disk !== after && disk.source.place === latest);
  if (
    latest === undefined ||
    isBeside ||
    (from !== to && isOtherDevice(serialOf(held.xml, before), serialOf(next.xml, after)))
  )
    return;
  if (!next.isOpened(to)) {
    if (from === to || before.backing.includes(to)) return;
    const [facts] = hasRun ? [lastRunOn(held, before)] : originalsOf(versions.get(from));
    const known = versions.get(to) ?? { is: "copy", latest };
    if (to !== latest) versions.set(to, { ...known, ...(known.latest === latest && facts) });
    return;
  }
  for (const [place, version] of versions)
    if (version.latest === latest) versions.set(place, { is: version.is, latest: to });
  const used = new Set(next.disks.flatMap(chainOf));
  const left = (hasRun ? [from, ...before.backing] : [latest]).filter((place) => !used.has(place));
  if (!before.backing.includes(to)) leave(versions, left, after, next, latest);
}

/** Notes the images that the guest has left for a disk. @param top the one of them that it wrote, if not all */
function leave(
  versions: Map<string, DiskVersion>,
  left: readonly string[],
  disk: WrittenDisk,
  next: NextDisks,
  top?: string,
): void {
  if (left.length === 0 || left.some((place) => isLeftByCommand(next.xml, disk.target, place))) return;
  const [promised, latest] = [next.promised(), disk.source.place];
  for (const place of left) {
    if (isStated(promised, place)) versions.set(place, { is: "stated", latest });
    else if (place === (top ?? place) && isStated(promised, latest)) versions.set(place, { is: "left", latest });
  }
}

function lastRunOn({ extension }: StateRecord, { source, backing }: WrittenDisk) {
  const hasSnapshot = extension?.bases?.some(({ path, isWritten }) => isWritten && backing.includes(path));
  const writtenMs = extension?.sizes?.[source.place]?.stoppedMs;
  return { ...(writtenMs && { writtenMs }), ...(hasSnapshot && { hasSnapshot }) };
}

/**
 * Whether a restore, its undoing or a move to a pool has chosen the disk at the target in place of an image. The note of
 * such a command outlasts its disk, so the target alone does not show that.
 */
export function isLeftByCommand(xml: string, target: string, place: string): boolean {
  const parse = parseXml(xml);
  const isNoted = parse.ok && leftDisks(parse.root).some((left) => left.target === target);
  return isNoted && leftPlaces({ xml }).includes(place);
}

/** `berth attach` gives each disk a serial number, so a detach and an attach before the next start are no move. */
function isOtherDevice(earlier: string | undefined, later: string | undefined): boolean {
  return later !== earlier && later?.startsWith("berth-") === true;
}

function serialOf(xml: string, { target }: WrittenDisk): string | undefined {
  const parse = parseXml(xml);
  const disk = parse.ok ? disksByTarget(parse.root).get(target) : undefined;
  return disk && diskSerial(disk);
}
