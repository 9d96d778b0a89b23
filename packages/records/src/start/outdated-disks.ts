/** Keeps a guest off an image that policy gives it, but that lacks its last writes. */

import { versionHost } from "@berth/claims";
import { isLeftByCommand, isStated, originalsOf, versionsAtStart } from "../disk-versions.ts";
import { type FileStamp, type FoundDisk, isSameImage, sourceAt } from "../disks.ts";
import type { BasePorts, DiskPorts, PolicyPorts } from "../ports.ts";
import type { LatestImage } from "../record-extension.ts";
import type { StateRecord } from "../state-record.ts";
import { all, type Task } from "../task.ts";
import { chainOf, disksOf, isNewDisk } from "../written-disks.ts";
import type { CopyObstacle } from "./copy-check.ts";

export type OutdatedDiskPorts = Pick<BasePorts, "self"> &
  Pick<DiskPorts, "inspectDisks" | "imageDigest"> &
  Pick<PolicyPorts, "promisedDisks">;

interface Circumstances {
  /** The images that the guest has together with those of `xml`. */
  readonly beside?: readonly string[];
  /** The guest still writes to its image, so no digest of that would ever be finished. */
  readonly isWriting?: boolean;
}

export function* outdatedDisk(
  ports: OutdatedDiskPorts,
  record: StateRecord | undefined,
  xml: string,
  { beside = [], isWriting = false }: Circumstances = {},
): Task<CopyObstacle | undefined> {
  const disks = disksOf(xml);
  if (record === undefined || !disks.some(({ source }) => isNewDisk(record, source.place))) return undefined;
  const versions = versionsAtStart(record, xml, disks);
  const present = new Set([...beside, ...disks.flatMap(chainOf)]);
  const sourceOf = ({ latest }: LatestImage) =>
    record.disks.find((disk) => disk.source.place === latest)?.source ?? sourceAt(latest);
  const moves: Move[] = [];
  for (const { target, source } of disks) {
    const { place } = source;
    const version = versions[place];
    if (version === undefined) continue;
    // A revert may return to the image of an internal snapshot, and a restore or `virsh edit` may choose any new one.
    if (version.is === "stated" && record.extension?.history?.revertsTo.includes(place)) continue;
    const isNewCopyOf = (latest: string) =>
      // Only the whole definition shows which disks a new one replaces.
      beside.length === 0 &&
      !isLeftByCommand(xml, target, latest) &&
      isStated(ports.promisedDisks(record.guest, record), place);
    const images = originalsOf(version)
      .map((image, index) => ({ ...image, isPresumed: index === 0, isCopied: index > 0 || version.is === "copy" }))
      .filter(({ latest, isCopied }) => !present.has(latest) && (!isCopied || isNewCopyOf(latest)));
    if (images.length === 0) continue;
    const [here, ...found] = yield* ports.inspectDisks([source, ...images.map(sourceOf)]);
    const originals = images.map((image, index) => originalAt(ports, record, image, found[index] as FoundDisk));
    moves.push({ place, here: here as FoundDisk, originals });
  }
  // A likeness to an image whose place another disk takes is chance, as between two blank images.
  const standsFor = new Map(disks.map(({ source }) => [source.place, versions[source.place]?.latest]));
  for (const { place, here, originals } of moves) {
    const stamped = originals.find((original) => hasSameStamp(here, original));
    if (stamped !== undefined) standsFor.set(place, stamped.latest);
  }
  const accounted = new Set<string>();
  for (const move of moves) {
    const isTaken = (latest: string) => [...standsFor].some(([place, each]) => place !== move.place && each === latest);
    const free = move.originals.filter(
      ({ latest, isPresumed }) => !accounted.has(latest) && (isPresumed || !isTaken(latest)),
    );
    const { problem, sameAs } = yield* judge(ports, move, free, isWriting);
    if (problem !== undefined)
      return { why: `its disk ${move.place} ${problem}`, source: move.place, isUnknown: false };
    if (sameAs !== undefined) accounted.add(sameAs.latest);
  }
  return undefined;
}

/** A disk that is to take the place of one of several images. */
interface Move {
  readonly place: string;
  readonly here: FoundDisk;
  readonly originals: readonly Original[];
}

interface Candidate extends LatestImage {
  /** It is the likeliest original of the disk, as by its file name or its target. */
  readonly isPresumed: boolean;
  /** The disk is new to the guest, and no image to which it returns. */
  readonly isCopied: boolean;
}

/** An image with a guest's last writes, and what this host has at its path. */
type Original = ReturnType<typeof originalAt>;

function originalAt({ self }: OutdatedDiskPorts, record: StateRecord, image: Candidate, there: FoundDisk) {
  const { latest, hasSnapshot, isCopied } = image;
  // Whatever an empty mount point or another host's local storage has at that path says nothing about the image.
  const isAway =
    there.status.is === "unknown" ||
    there.mount !== (record.extension?.mounts?.[latest] ?? there.mount) ||
    (!there.shared && record.host !== versionHost(self));
  return {
    ...image,
    there,
    isAway,
    isGone: isAway || there.status.is === "missing",
    trustsTime: isCopied && !hasSnapshot,
  };
}

/** An image passes if it is the same as one of the free originals, or if no original has later writes. */
function* judge(
  ports: OutdatedDiskPorts,
  { here, originals }: Move,
  free: readonly Original[],
  isWriting: boolean,
): Task<{ readonly problem?: string; readonly sameAs?: Original }> {
  // Other checks report a disk that is missing.
  if (here.status.is === "missing") return {};
  const stamped = free.find((original) => hasSameStamp(here, original));
  if (stamped !== undefined) return { sameAs: stamped };
  const [doubt] = originals.flatMap((original) => doubtAbout(here, original) ?? []);
  if (doubt === undefined) return {};
  // The times prove no more: `touch` makes an original look copied back, and two servers' clocks can differ.
  const alike = free.filter(({ isGone, there }) => !isGone && here.stamp && there.stamp?.bytes === here.stamp.bytes);
  const compared = isWriting || alike.length === 0 ? [] : [here, ...alike.map(({ there }) => there)];
  const digests = yield* all(compared.map(({ path = "" }) => ports.imageDigest(path)));
  const sameAs = alike.find((_, index) => digests[0] !== undefined && digests[index + 1] === digests[0]);
  return sameAs ? { sameAs } : { problem: (digests.includes(undefined) && doubt.whileComparing) || doubt.why };
}

function hasSameStamp(here: FoundDisk, original: Original): boolean {
  const { there, isAway, isGone, isPresumed, trustsTime, writtenMs } = original;
  if (isSameImage(here, there)) return true;
  const lastMs = isGone ? writtenMs : there.stamp?.modifiedMs;
  if (here.stamp === undefined || lastMs === undefined || (isAway && !trustsTime)) return false;
  const { bytes, modifiedMs } = here.stamp;
  const isSameTime = modifiedMs === lastMs || (isPresumed && trustsTime && modifiedMs === wholeSeconds(lastMs));
  return isSameTime && (isGone || bytes === there.stamp?.bytes);
}

function doubtAbout(here: FoundDisk, original: Original): { why: string; whileComparing?: string } | undefined {
  const { latest, writtenMs, hasSnapshot, there, isAway, isGone, trustsTime } = original;
  // A device has no time by which to judge a new copy.
  if (trustsTime && here.status.is === "present" && here.stamp === undefined) return undefined;
  const last = `the guest last wrote to ${hasSnapshot ? "the snapshot overlay " : ""}${latest}`;
  const verdict = original.isPresumed ? "is outdated" : "may be an outdated copy";
  if (isGone) {
    const isComparable = here.stamp !== undefined && writtenMs !== undefined;
    if (isComparable && isOlder(here.stamp, writtenMs))
      return { why: `${verdict}: ${last} after this file was made; bring that one back` };
    if (isAway && !(trustsTime && isComparable))
      return { why: `may be outdated: ${last}, whose storage is missing here; bring that back` };
    const why = `may be outdated: ${last}, which is gone, and the two cannot be compared by their times; bring that one back`;
    // An inactive device looks missing, and never has a time.
    const isFile = latest.startsWith("/") && sourceAt(latest).type === "file";
    return isFile && !isComparable ? { why } : undefined;
  }
  if (here.status.is !== "present" || there.status.is !== "present")
    return { why: `may be outdated: ${last}, and the agent cannot examine both; let it read their directories` };
  if (here.stamp === undefined || there.stamp === undefined)
    return trustsTime ? undefined : { why: `may be outdated: ${last}; name that one in the policy` };
  const remedy = hasSnapshot
    ? "name that overlay in the policy, with its format"
    : "name that one in the policy, or repeat the copy if this is one";
  if (isOlder(here.stamp, there.stamp.modifiedMs)) return { why: `${verdict}: ${last}, which is newer; ${remedy}` };
  if (trustsTime) return undefined;
  return {
    why: `may be outdated: ${last}, which has other content; ${remedy}`,
    whileComparing: `may be outdated: ${last}, and the two are still being compared`,
  };
}

function isOlder({ modifiedMs }: FileStamp, thanMs: number): boolean {
  return modifiedMs < thanMs && modifiedMs !== wholeSeconds(thanMs);
}

/** Tools such as tar and scp keep only the whole seconds of a file's time. */
function wholeSeconds(timeMs: number): number {
  return timeMs - (timeMs % 1_000);
}
