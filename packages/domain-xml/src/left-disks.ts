/** A definition's metadata lists the disks that `berth set --pool` has left, which lack the guest's later writes. */
import { childNamed, childrenNamed, newElement, type XmlElement } from "./xml-tree.ts";

export const leftDisksNote = { prefix: "berth-left", namespace: "urn:berth:left-disks:1" } as const;

interface LeftDisk {
  readonly target: string;
  readonly source: string;
  /** The copy of a stopped guest's disk, and the epoch of its last run before. Set until the move is confirmed. */
  readonly copy?: { readonly place: string; readonly epoch: number } | undefined;
}

export function leftDisks(definition: XmlElement): readonly LeftDisk[] {
  const { prefix } = leftDisksNote;
  const list = childNamed(childNamed(definition, "metadata") ?? definition, `${prefix}:disks`);
  return (list === undefined ? [] : childrenNamed(list, `${prefix}:disk`)).map(({ attributes }) => {
    const place = attributes.get("copy");
    return {
      target: attributes.get("target") ?? "",
      source: attributes.get("source") ?? "",
      ...(place !== undefined && { copy: { place, epoch: Number(attributes.get("copy-epoch")) } }),
    };
  });
}

/** libvirt adds the prefix to each element. */
export function leftDisksElement(disks: readonly LeftDisk[]): XmlElement {
  return newElement(
    "disks",
    {},
    disks.map(({ target, source, copy }) =>
      newElement("disk", { target, source, copy: copy?.place, "copy-epoch": copy && String(copy.epoch) }),
    ),
  );
}
