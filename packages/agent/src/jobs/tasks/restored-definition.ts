/** Builds the definition of a restored guest. */
import {
  childNamed,
  clonedDefinition,
  cloneObstacle,
  describeSource,
  devicesIn,
  disksByTarget,
  leftDisks,
  mapDisks,
  newElement,
  withAttribute,
  withChild,
  withImageOf,
  withoutChildren,
  withoutLeftDisks,
  withText,
  writtenDisks,
  writtenShares,
  type XmlElement,
} from "@berth/domain-xml";
import type { Backup } from "@berth/records/backups/catalog";
import { refusal, type TaskOf } from "./task-context.ts";

export interface Restoration extends Pick<TaskOf<"restore">, "mode" | "id" | "ifLost"> {
  readonly guest: string;
  readonly backup: Backup;
  /** The definition in the backup, and the guest's present one if it is replaced. */
  readonly saved: XmlElement;
  readonly present: XmlElement | undefined;
  /** The `<disk>` of each new image, by its target. Empty if the guest keeps its disks. */
  readonly images: ReadonlyMap<string, XmlElement>;
}

/** @throws AgentError if a copy could not run beside its original */
export function restoredDefinition(restoration: Restoration) {
  const { guest, backup, saved, present, images, mode } = restoration;
  const base = present === undefined ? saved : withDisksOf(present, saved, images);
  const unsaved = writtenDisks(base).filter(({ target }) => images.size > 0 && !images.has(target));
  // Another guest must not write to the original's disks, and a deleted guest's may be gone.
  const isDropped = (disk: XmlElement, target: string) =>
    unsaved.some((each) => each.target === target) &&
    (mode === "add" ? childNamed(disk, "shareable") === undefined : mode !== "replace");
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
  const replaced = [...images.keys()].flatMap((target) => {
    const [now, before] = [present && disksByTarget(present).get(target), disksByTarget(saved).get(target)];
    const copied = backup.disks.find((disk) => disk.target === target)?.place;
    const sources = new Set([now && describeSource(now), before && describeSource(before), copied]);
    return [...sources].flatMap((source) => (source === undefined ? [] : { target, source }));
  });
  for (const [target, disk] of present === undefined || restoration.ifLost ? [] : disksByTarget(present))
    if (images.has(target)) sentences.push(`The old disk ${describeSource(disk)} is kept until you delete it.`);
  const earlier = leftDisks(base).map(({ target, source }) => ({ target, source }));
  const left = [...new Map([...earlier, ...replaced].map((disk) => [disk.source, disk])).values()];
  if (mode === "replace" || mode === "add") return { definition: withName(restored, guest), sentences, left };
  const definition = mode === "copy" ? asCopy(restored, restoration) : withOwnVariables(restored, restoration);
  return { definition, sentences, left: [] };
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
  return withChild(definition, newElement("name", {}, [name]));
}

const variablesPath = ({ guest, id }: Restoration) => `/var/lib/libvirt/qemu/nvram/${guest}_VARS-${id.slice(0, 8)}.fd`;

/** The original's file of UEFI variables may be on storage that both fleets have. */
function withOwnVariables(definition: XmlElement, restoration: Restoration): XmlElement {
  const os = childNamed(definition, "os");
  const nvram = os && childNamed(os, "nvram");
  if (os === undefined || nvram === undefined) return definition;
  const own = withText(withAttribute(nvram, "type", undefined), variablesPath(restoration));
  return withChild(definition, withChild(os, own));
}

/** The copy has the original's IP address, so its links are down. */
function asCopy(original: XmlElement, restoration: Restoration): XmlElement {
  const { guest: name, id: uuid } = restoration;
  const clone = clonedDefinition(original, { name, uuid, disks: new Map(), nvram: variablesPath(restoration) });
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
