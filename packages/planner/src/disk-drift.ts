/**
 * Keeps a guest on the images that it writes to. Snapshots and block jobs move a disk while policy still names the old
 * image, and restoring that image would lose every write since. The policy's XML is therefore rewritten to the current
 * images before the comparison, and the difference is reported as drift. Only a change of that disk's source in policy
 * moves the disk.
 */

import {
  backingChain,
  childNamed,
  childrenNamed,
  describeSource,
  diskSerial,
  disksByTarget,
  firmwareLocations,
  hasLeftItsDisk,
  imageFormat,
  isOwnVariablesPath,
  isWritableDisk,
  leftDisks,
  mapDisks,
  sameImage,
  sameImageName,
  sameSource,
  statesVariablesPath,
  usesDisk,
  withFirmwareAt,
  withImageOf,
  withLayoutOf,
  type XmlElement,
} from "@berth/domain-xml";
import { fileName } from "@berth/model";
import type { PolicyDrift } from "./plan-types.ts";

export interface KeptImages {
  /** Rewrites a definition from the current policy. */
  readonly inPolicy: (definition: XmlElement) => XmlElement;
  /** Rewrites a definition from the time when policy was last applied. */
  readonly inEarlier: (definition: XmlElement) => XmlElement;
  /** Removes the disks of the present definition that policy states under another target. */
  readonly withoutRetargeted: (definition: XmlElement) => XmlElement;
  readonly drift: readonly PolicyDrift[];
}

interface KeptImage {
  readonly current: XmlElement;
  /** False if the source never moved. Policy may then change its details, such as credentials. */
  readonly hasMoved: boolean;
}

interface Match {
  readonly target: string;
  /** The disk as policy states it. */
  readonly disk: XmlElement;
  readonly image: KeptImage | undefined;
}

/** `before` is the policy as last applied. Without it no policy change can be detected, and every image is kept. */
export function keptImages(wanted: XmlElement, before: XmlElement | undefined, inactive: XmlElement): KeptImages {
  const current = new Map(writableDisks(inactive));
  const earlier = before && disksByTarget(before);
  const kept = new Map<string, KeptImage>();
  const drift: PolicyDrift[] = [];
  // One rollback can detach a moved disk, and the next can name the source that it had before the move.
  const isLeft = (disk: XmlElement, target: string) =>
    !current.has(target) &&
    !kept.has(target) &&
    leftDisks(inactive).some((left) => left.target === target && left.source === describeSource(disk));
  // Match by image, not by target, because policy may move the same image to another bus.
  const formerTarget = (disk: XmlElement, target: string) => {
    const left = leftDisks(inactive).filter(({ source }) => source === describeSource(disk));
    const named = [...(earlier ?? [])].filter(([, each]) => sameImageName(each, disk)).map(([name]) => name);
    const vacated = [...current].filter(([name, each]) => !disksByTarget(wanted).has(name) && usesImage(each, disk));
    const candidates = [
      ...left
        .map((each) => each.target)
        .filter((name) => current.has(name) && (name === target || mayBeSameDevice(disk, current.get(name)))),
      ...(earlier === undefined ? vacated.map(([name]) => name) : named),
    ];
    return candidates.includes(target) ? target : (candidates[0] ?? target);
  };
  const matches = [...disksByTarget(wanted)].map(([target, disk]) => {
    const image = keptImage(disk, formerTarget(disk, target), earlier, current, inactive);
    return { target, disk, image };
  });
  for (const match of matches) {
    const { target, disk } = match;
    const image = isAnothersImage(match, matches, current) ? undefined : match.image;
    if (image === undefined && isLeft(disk, target))
      drift.push({
        what: `${target} is not attached, because a restore or \`berth set --pool\` has left ${describeSource(disk)}`,
        remedy: "state its volume as the source, or give the outdated disk another target",
      });
    if (image === undefined) continue;
    kept.set(target, image);
    const what = imageDifference(disk, image.current);
    const base = belowSnapshots(image.current).at(-1);
    const remedy = base
      ? `state ${describeSource(base)}, and delete the snapshots before you move the disk`
      : specRemedy;
    if (what !== undefined) drift.push({ what: `${target} ${what}`, remedy });
  }
  // An ejected installer is usually deleted soon afterward, and a guest does not start without the medium in its drive.
  const [media, earlierMedia] = [drivesOf(inactive), before && drivesOf(before)];
  for (const [target, drive] of drivesOf(wanted)) {
    const [stated, now] = [earlierMedia?.get(target), media.get(target)];
    if (stated === undefined || now === undefined || describeSource(stated) === describeSource(now)) continue;
    current.set(target, now);
    if (describeSource(stated) !== describeSource(drive)) continue;
    kept.set(target, { current: now, hasMoved: true });
    drift.push({
      what: `${target} holds ${describeSource(now)}, and policy states ${describeSource(drive)}`,
      remedy: specRemedy,
    });
  }
  const inPolicy = (definition: XmlElement) =>
    mapDisks(withKeptFirmware(definition, wanted, inactive), (disk, target) => {
      if (isLeft(disk, target)) return [];
      const image = kept.get(target);
      return image === undefined ? disk : (image.hasMoved ? withImageOf : withLayoutOf)(disk, image.current);
    });
  // The guest may have gone on from a left disk to this one, and must not lose both. So policy does not remove it.
  const returning = matches.filter(({ disk, target }) => isLeft(disk, target) && !earlier?.has(target));
  const mayBeSuccessor = (target: string, now = current.get(target)) =>
    now !== undefined &&
    !matches.some((match) => match.target === target || match.image?.current === now) &&
    returning.some(({ disk }) => diskSerial(disk) === diskSerial(now));
  const inEarlier = (definition: XmlElement) =>
    mapDisks(withKeptFirmware(definition, wanted, inactive), (disk, target) => {
      if (isLeft(disk, target) || mayBeSuccessor(target)) return [];
      const now = current.get(target);
      return now === undefined ? disk : (sameSource(disk, now) ? withLayoutOf : withImageOf)(disk, now);
    });
  const isRetargeted = (target: string) =>
    !disksByTarget(wanted).has(target) && [...kept.values()].some((image) => image.current === current.get(target));
  const withoutRetargeted = (definition: XmlElement) =>
    mapDisks(definition, (disk, target) => (isRetargeted(target) ? [] : disk));
  return { inPolicy, inEarlier, withoutRetargeted, drift };
}

/** Removes a disk whose image policy states under another target. A snapshot brings the former target back. */
export function withoutDoubles(definition: XmlElement, wanted: XmlElement): XmlElement {
  const [stated, disks] = [disksByTarget(wanted), [...writableDisks(definition)]];
  const doubles = disks.filter(
    ([target, disk]) =>
      !stated.has(target) && disks.some(([other, each]) => stated.has(other) && sameSource(disk, each)),
  );
  if (doubles.length === 0) return definition;
  return mapDisks(definition, (disk) => (doubles.some(([, each]) => each === disk) ? [] : disk));
}

const specRemedy = "state the current source and format in env_spec, as `virsh dumpxml --inactive` shows them";

/** `berth attach` gives each disk its own serial number, also one that a restore or a move has left. */
function mayBeSameDevice(wanted: XmlElement, current: XmlElement | undefined): boolean {
  const stated = diskSerial(wanted);
  return stated === undefined || (current !== undefined && stated === diskSerial(current));
}

function usesImage(disk: XmlElement, image: XmlElement): boolean {
  return [disk, ...backingChain(disk)].some((each) => sameSource(image, each));
}

function writableDisks(definition: XmlElement): ReadonlyMap<string, XmlElement> {
  return new Map([...disksByTarget(definition)].filter(([, disk]) => isWritableDisk(disk)));
}

function drivesOf(definition: XmlElement): ReadonlyMap<string, XmlElement> {
  const disks = childrenNamed(childNamed(definition, "devices") ?? definition, "disk");
  const drives = disks.filter(({ attributes }) => attributes.get("device") === "cdrom");
  return new Map(drives.map((drive) => [childNamed(drive, "target")?.attributes.get("dev") ?? "", drive]));
}

function keptImage(
  wanted: XmlElement,
  earlierTarget: string,
  earlier: ReadonlyMap<string, XmlElement> | undefined,
  disks: ReadonlyMap<string, XmlElement>,
  inactive: XmlElement,
): KeptImage | undefined {
  const before = earlier?.get(earlierTarget);
  const stated = before && sameImageName(before, wanted) ? before : undefined;
  const current = disks.get(earlierTarget);
  if (current === undefined) return undefined;
  if (hasLeftItsDisk(inactive, current, earlierTarget) && !sameImageName(wanted, current))
    return { current, hasMoved: true };
  if (earlier === undefined) return { current, hasMoved: !sameSource(wanted, current) };
  if (stated === undefined) {
    // Policy now names the current image, or one of its backing images, which lacks the latest writes.
    return usesImage(current, wanted) || leavesSnapshot(current, before, wanted)
      ? { current, hasMoved: true }
      : undefined;
  }
  if (!sameSource(stated, current)) return { current, hasMoved: true };
  return sameImage(stated, wanted) ? { current, hasMoved: false } : undefined;
}

/** Whether policy moves the image below a snapshot of Berth's, and so would leave the writes in the overlay behind. */
function leavesSnapshot(current: XmlElement, before: XmlElement | undefined, wanted: XmlElement): boolean {
  const nameOf = (disk: XmlElement) => fileName(describeSource(disk));
  const namesOverlay = (before !== undefined && sameSource(before, current)) || nameOf(wanted) === nameOf(current);
  return belowSnapshots(current).length > 0 && !namesOverlay;
}

/**
 * Whether another disk of the policy has the better claim to the image that this one would keep: it names that image, or
 * else has its target. So it is if policy attaches the image that a disk has left as a further disk, as after a restore.
 */
function isAnothersImage(match: Match, matches: readonly Match[], disks: ReadonlyMap<string, XmlElement>): boolean {
  const current = match.image?.current;
  if (current === undefined) return false;
  const claimOf = ({ target, disk, image }: Match) =>
    sameImageName(disk, current) ? 2 : Number(image?.current === current && disks.get(target) === current);
  return matches.some((other) => claimOf(other) > claimOf(match));
}

/** Keeps the firmware state that Berth has moved away from a path of another guest, or that has the guest's former name. */
function withKeptFirmware(definition: XmlElement, wanted: XmlElement, inactive: XmlElement): XmlElement {
  const left = leftDisks(inactive);
  return firmwareLocations(inactive).reduce((result, now) => {
    const { kind, path = now.path } = firmwareLocations(definition).find((each) => each.kind === now.kind) ?? now;
    const isLeft = left.some(({ target, source }) => target === kind && source === path);
    // libvirt derives an unstated path from the name, and its ending from the format.
    const isDerived = !statesVariablesPath(wanted) && path.split(".").at(-1) === now.path.split(".").at(-1);
    const isKept = isLeft || (kind === "nvram" && (isDerived || isOwnVariablesPath(now.path, path)));
    return isKept && path !== now.path ? withFirmwareAt(result, kind, now.path) : result;
  }, definition);
}

/** Describes how the current image differs from policy. Properties that policy does not state are ignored. */
function imageDifference(stated: XmlElement, current: XmlElement): string | undefined {
  if (belowSnapshots(current).some((image) => sameSource(stated, image))) return undefined;
  if (!sameSource(stated, current)) return `is on ${describeSource(current)}, not on ${describeSource(stated)}`;
  const format = imageFormat(stated);
  if (format !== undefined && format !== (imageFormat(current) ?? format))
    return `has the format ${imageFormat(current)}, not ${format}`;
  const chain = backingChain(current);
  const gone = backingChain(stated).find((image) => !chain.some((other) => sameSource(image, other)));
  return gone && `is no longer backed by ${describeSource(gone)}`;
}

/**
 * Returns the images that have only overlays of `berth snapshot create` above them, which are named
 * `GUEST-TARGET.SNAPSHOT.qcow2`. Policy should go on naming such an image: deleting the snapshots returns to it.
 */
function belowSnapshots(disk: XmlElement): readonly XmlElement[] {
  const chain = [disk, ...backingChain(disk)];
  const other = chain.findIndex((image) => !/-(?:[hsv]|xv)d[a-z]+\.[^/]+\.qcow2$/.test(describeSource(image)));
  return chain.slice(1, other < 0 ? undefined : other + 1);
}

/** Returns the source of each disk that no policy moves, by its target. */
export function settledDisks(definition: XmlElement): Readonly<Record<string, string>> {
  const settled = [...writableDisks(definition)].filter(([target, disk]) => hasLeftItsDisk(definition, disk, target));
  return Object.fromEntries(settled.map(([target, disk]) => [target, describeSource(disk)]));
}

/** Returns the disk drift of a guest built from `env_disk` or `env_baseline`, whose disks are never redefined. */
export function volumeDrift(inactive: XmlElement, volume: string): readonly PolicyDrift[] {
  const [first] = writableDisks(inactive);
  if (first === undefined || usesDisk(inactive, volume)) return [];
  const [target, disk] = first;
  if (hasLeftItsDisk(inactive, disk, target) || belowSnapshots(disk).map(describeSource).includes(volume)) return [];
  const remedy = "describe the guest with env_spec (`berth import NAME` writes it), or move the disk back";
  return [{ what: `${target} is on ${describeSource(disk)}, not on ${volume}`, remedy }];
}
