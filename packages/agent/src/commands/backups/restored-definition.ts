/** Builds the definition of a restored guest. */

import {
  childNamed,
  clonedDefinition,
  cloneObstacle,
  describeSource,
  devicesIn,
  disksByTarget,
  type FirmwareLocation,
  firmwareLocations,
  leftDisks,
  mapDisks,
  newElement,
  parseXml,
  withAttribute,
  withChild,
  withDomainName,
  withFirmwareAt,
  withImageOf,
  withoutChildren,
  withoutLeftDisks,
  writeXml,
  writtenDisks,
  writtenShares,
  type XmlElement,
} from "@berth/domain-xml";
import type { Backup } from "@berth/records/backups/catalog";
import { firmwareNames } from "@berth/records/start/firmware";
import { refusal, type TaskOf } from "../shared/task-context.ts";

export interface Restoration extends Pick<TaskOf<"restore">, "mode" | "id" | "isRefresh"> {
  readonly guest: string;
  readonly backup: Backup;
  /** The definition in the backup, and the guest's present one if it is replaced. */
  readonly saved: XmlElement;
  readonly present: XmlElement | undefined;
  /** The `<disk>` of each new image, by its target. Empty if the guest keeps its disks. */
  readonly images: ReadonlyMap<string, XmlElement>;
  /** The targets of the guest's disks that are gone, and that the backup lacks. */
  readonly lost: readonly string[];
  /** The saved firmware locations that other guests have now, each with that guest. */
  readonly taken: readonly (readonly [FirmwareLocation, string | undefined])[];
}

/** @throws AgentError if a copy could not run beside its original */
export function restoredDefinition(restoration: Restoration) {
  const { guest, saved, present, images, mode, lost, taken } = restoration;
  const base = present === undefined ? saved : withDisksOf(present, saved, images);
  const unsaved = writtenDisks(base).filter(({ target }) => images.size > 0 && !images.has(target));
  // Another guest must not write to the original's disks, and a deleted guest's may be gone.
  const isDropped = (disk: XmlElement, target: string) =>
    unsaved.some((each) => each.target === target) &&
    (mode === "add" ? childNamed(disk, "shareable") === undefined : mode !== "replace" || lost.includes(target));
  const dropped = [...disksByTarget(base)].filter(([target, disk]) => isDropped(disk, target)).map(([key]) => key);
  // The switch to the restored disks writes the list of left disks anew.
  const restored = mapDisks(withoutLeftDisks(base), (disk, target) => {
    const image = images.get(target);
    return isDropped(disk, target) ? [] : image === undefined ? disk : asPlainDisk(withImageOf(disk, image));
  });
  const sentences = [
    ...unsaved.map(({ target }) =>
      dropped.includes(target)
        ? `warning: The backup lacks the disk ${target}, so ${guest} will not have it.`
        : `warning: The backup lacks the disk ${target}, which keeps its present data.`,
    ),
    ...(mode === "copy" ? writtenShares(base) : []).map(({ source }) => `${guest} does not get ${source.place}.`),
  ];
  if (mode === "copy") return { definition: asCopy(restored, restoration), sentences, left: [] };
  // The original of another fleet's guest may have its firmware state on storage that both fleets mount.
  const moved = mode === "foreign" ? firmwareLocations(restored) : taken.map(([location]) => location);
  for (const [{ kind, path }, user] of taken)
    sentences.push(`${guest} gets its ${firmwareNames[kind]} at another path, because ${user} has ${path}.`);
  const definition = withOwnFirmware(withName(restored, guest), moved, restoration);
  return { definition, sentences, left: leftOf(base, moved, restoration) };
}

/**
 * Puts the restored disks of a plan into the guest's present definition, which may have changed during the copy.
 * @param isRestored whether the job has created a disk
 * @throws AgentError if a disk that the plan does not know has the target of a restored or dropped one
 */
export function withPlannedDisks(
  present: XmlElement,
  planned: XmlElement,
  { left, dropped = [] }: Pick<TaskOf<"use-restored">, "left" | "dropped">,
  isRestored: (disk: XmlElement) => boolean,
): XmlElement {
  const restored = new Map([...disksByTarget(planned)].filter(([, disk]) => isRestored(disk)));
  return mapDisks(withoutLeftDisks(withDisksOf(present, planned, restored)), (disk, target) => {
    if (!restored.has(target) && !dropped.includes(target)) return disk;
    const source = describeSource(disk);
    if (!isRestored(disk) && !left.some((each) => each.source === source))
      throw refusal(
        `the guest has got the disk ${source} as ${target} since the restore was planned; repeat the command`,
      );
    return restored.get(target) ?? [];
  });
}

/** Lists all that an earlier policy may name, and that the guest must not return to. */
function leftOf(base: XmlElement, moved: readonly FirmwareLocation[], restoration: Restoration) {
  const { backup, saved, present, images, lost, mode, isRefresh } = restoration;
  const series = mode === "foreign" || isRefresh ? undefined : backup.series;
  const replaced = [...images.keys(), ...lost].flatMap((target) => {
    const disks = [present, saved].flatMap((definition) => (definition && disksByTarget(definition).get(target)) ?? []);
    const copied = backup.disks.find((disk) => disk.target === target)?.place ?? [];
    return [disks.map(describeSource), copied].flat().map((source) => ({ target, source, series }));
  });
  // Each refresh deletes the copy that it replaces, and the list must not grow with every night.
  const earlier = leftDisks(base).flatMap(({ target, source, series }) =>
    isRefresh && images.has(target) ? [] : { target, source, series },
  );
  const firmware = moved.map(({ kind, path }) => ({ target: kind, source: path }));
  return [...new Map([...earlier, ...replaced, ...firmware].map((disk) => [disk.source, disk])).values()];
}

/** Adds the restored disks that the guest has lost since its backup. */
function withDisksOf(present: XmlElement, saved: XmlElement, images: Restoration["images"]): XmlElement {
  const lacking = [...disksByTarget(saved)].filter(([key]) => images.has(key) && !disksByTarget(present).has(key));
  const added = lacking.map(([, disk]) => withoutChildren(disk, "address"));
  return withChild(present, newElement("devices", {}, [...devicesIn(present), ...added]));
}

/** An image cannot be passed through as a SCSI device. */
function asPlainDisk(disk: XmlElement): XmlElement {
  if (disk.attributes.get("device") !== "lun") return disk;
  return ["sgio", "rawio"].reduce(
    (each, name) => withAttribute(each, name, undefined),
    withAttribute(disk, "device", "disk"),
  );
}

function withName(definition: XmlElement, name: string): XmlElement {
  const parse = parseXml(withDomainName(writeXml(definition), name));
  return parse.ok ? parse.root : definition;
}

const variablesPath = ({ guest, id }: Restoration) => `/var/lib/libvirt/qemu/nvram/${guest}_VARS-${id.slice(0, 8)}.fd`;

function withOwnFirmware(definition: XmlElement, moved: readonly FirmwareLocation[], restoration: Restoration) {
  const ownPath = ({ kind, path }: FirmwareLocation) =>
    kind === "nvram" ? variablesPath(restoration) : `${path.replace(/\/+$/, "")}-${restoration.id.slice(0, 8)}`;
  return moved.reduce((result, location) => withFirmwareAt(result, location.kind, ownPath(location)), definition);
}

/** The copy has the original's IP address, so its links are down. */
function asCopy(original: XmlElement, restoration: Restoration): XmlElement {
  const { guest: name, id: uuid } = restoration;
  const cloned = clonedDefinition(original, { name, uuid, disks: new Map(), nvram: variablesPath(restoration) });
  const clone = withOwnFirmware(cloned, firmwareLocations(original), restoration);
  const isWrittenShare = (device: XmlElement) =>
    writtenShares(newElement("domain", {}, [newElement("devices", {}, [device])])).length > 0;
  const devices = devicesIn(clone)
    .filter((device) => !isWrittenShare(device))
    .map((device) => (device.name === "interface" ? withChild(device, newElement("link", { state: "down" })) : device));
  const copy = withChild(clone, newElement("devices", {}, devices));
  const obstacle = cloneObstacle(
    mapDisks(original, () => []),
    copy,
  );
  if (obstacle !== undefined) throw refusal(`${name} could not run beside its original: ${obstacle}`);
  return copy;
}
