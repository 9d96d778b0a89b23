/** A definition's metadata lists the disks that a move to a pool or a restore has left, which lack the guest's later writes. */
import { backingChain, describeSource } from "./disk-images.ts";
import { isMovedVolume } from "./volume-names.ts";
import {
  childNamed,
  childrenNamed,
  descend,
  elementsOf,
  newElement,
  withChild,
  withoutChildren,
  type XmlElement,
} from "./xml-tree.ts";

export const leftDisksNote = { prefix: "berth-left", namespace: "urn:berth:left-disks:1" } as const;

const listName = `${leftDisksNote.prefix}:disks`;

interface LeftDisk {
  readonly target: string;
  readonly source: string;
  /** The series of backups from which a restore has replaced the disk. */
  readonly series?: string | undefined;
  /** The copy of a stopped guest's disk, and the epoch of its last run before. Set until the move is confirmed. */
  readonly copy?: { readonly place: string; readonly epoch: number } | undefined;
}

export function leftDisks(definition: XmlElement): readonly LeftDisk[] {
  const { prefix } = leftDisksNote;
  const list = childNamed(childNamed(definition, "metadata") ?? definition, listName);
  return (list === undefined ? [] : childrenNamed(list, `${prefix}:disk`)).map(({ attributes }) => {
    const [place, series] = [attributes.get("copy"), attributes.get("series")];
    return {
      target: attributes.get("target") ?? "",
      source: attributes.get("source") ?? "",
      ...(series !== undefined && { series }),
      ...(place !== undefined && { copy: { place, epoch: Number(attributes.get("copy-epoch")) } }),
    };
  });
}

/**
 * Whether a restore or a move has taken the guest off a disk. No policy moves the present one, because an earlier policy
 * names the one that it has left. The volume's name shows that too, for a guest whose list an earlier release has lost.
 */
export function hasLeftItsDisk(definition: XmlElement, disk: XmlElement, target: string): boolean {
  const chain = [disk, ...backingChain(disk)].map(describeSource);
  const left = leftDisks(definition)
    .filter((each) => each.target === target)
    .map(({ source }) => source);
  return chain.some(isMovedVolume) || left.some((source) => !chain.includes(source));
}

/** The list is the history of one guest. It is no part of what policy states, and a copy of the guest has its own. */
export function withoutLeftDisks(definition: XmlElement): XmlElement {
  const metadata = childNamed(definition, "metadata");
  if (metadata === undefined || childNamed(metadata, listName) === undefined) return definition;
  const rest = withoutChildren(metadata, listName);
  return elementsOf(rest).length === 0 ? withoutChildren(definition, "metadata") : withChild(definition, rest);
}

/** Gives a changed definition the list of the one that it replaces. */
export function withLeftDisksOf(definition: XmlElement, earlier: XmlElement): XmlElement {
  const list = descend(earlier, "metadata", listName);
  if (list === undefined || descend(definition, "metadata", listName) === list) return definition;
  return withChild(definition, withChild(childNamed(definition, "metadata") ?? newElement("metadata"), list));
}

/** libvirt adds the prefix to each element. */
export function leftDisksElement(disks: readonly LeftDisk[]): XmlElement {
  return newElement(
    "disks",
    {},
    disks.map(({ target, source, series, copy }) =>
      newElement("disk", { target, source, series, copy: copy?.place, "copy-epoch": copy && String(copy.epoch) }),
    ),
  );
}
