/**
 * Follows each disk from image to image, so that a start can tell which image has the guest's last writes. Policy names
 * a disk by a path, and so can name an original that the guest has left, or a copy that was made too early.
 */
import { childNamed, disksByTarget, leftDisks, parseXml, textOf, type WrittenDisk } from "@berth/domain-xml";
import type { PromisedDisks } from "./ports.ts";
import { type DiskVersion, rememberedMax } from "./record-extension.ts";
import type { StateRecord } from "./state-record.ts";
import { isNewDisk } from "./written-disks.ts";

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

/** Returns the images that have the guest's last writes although its definition names others by now. */
export function replacedImages({ disks, extension }: StateRecord): readonly string[] {
  return disks.flatMap(({ source }) => extension?.diskVersions?.[source.place]?.latest ?? []);
}

export function diskVersions(held: StateRecord | undefined, next: NextDisks): Record<string, DiskVersion> {
  if (held === undefined) return {};
  const versions = new Map(Object.entries(held.extension?.diskVersions ?? {}));
  for (const before of held.disks) {
    const after = next.disks.find(({ target }) => target === before.target);
    if (after !== undefined) follow(versions, held, before, after, next);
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
  if (latest === undefined || isBeside || (from !== to && isOtherDevice(held.xml, next.xml, after.target))) return;
  if (!next.isOpened(to)) {
    if (from === to || before.backing.includes(to)) return;
    const writtenMs = hasRun ? held.extension?.sizes?.[from]?.stoppedMs : versions.get(from)?.writtenMs;
    const known = versions.get(to) ?? { is: "copy", latest };
    if (to !== latest) versions.set(to, { ...known, ...(known.latest === latest && writtenMs && { writtenMs }) });
    return;
  }
  for (const [place, version] of versions)
    if (version.latest === latest) versions.set(place, { is: version.is, latest: to });
  const used = new Set(next.disks.flatMap(({ source, backing }) => [source.place, ...backing]));
  const left = (hasRun ? [from, ...before.backing] : [latest]).filter((place) => !used.has(place));
  if (left.length === 0 || before.backing.includes(to) || hasLeftByCommand(next.xml, after.target)) return;
  const promised = next.promised();
  for (const place of left) {
    if (isStated(promised, place)) versions.set(place, { is: "stated", latest: to });
    else if (place === latest && isStated(promised, to)) versions.set(place, { is: "left", latest: to });
  }
}

/** A restore, its undoing and a move to a pool choose the disk themselves, and no policy moves it afterward. */
export function hasLeftByCommand(xml: string, target: string): boolean {
  const parse = parseXml(xml);
  return parse.ok && leftDisks(parse.root).some((left) => left.target === target);
}

/** `berth attach` can give a disk the target of a detached one, but gives it its own serial number. */
function isOtherDevice(before: string, after: string, target: string): boolean {
  const [earlier, later] = [before, after].map((xml) => {
    const parse = parseXml(xml);
    const disk = parse.ok ? disksByTarget(parse.root).get(target) : undefined;
    const serial = disk && childNamed(disk, "serial");
    return serial && textOf(serial);
  });
  return later !== undefined && later !== earlier;
}
