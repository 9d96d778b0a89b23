/** A definition's metadata lists the disks that `berth set --pool` has left, which lack the guest's later writes. */
import { childNamed, childrenNamed, newElement, type XmlElement } from "./xml-tree.ts";

export const leftDisksNote = { prefix: "berth-left", namespace: "urn:berth:left-disks:1" } as const;

interface LeftDisk {
  readonly target: string;
  readonly source: string;
}

export function leftDisks(definition: XmlElement): readonly LeftDisk[] {
  const { prefix } = leftDisksNote;
  const list = childNamed(childNamed(definition, "metadata") ?? definition, `${prefix}:disks`);
  return (list === undefined ? [] : childrenNamed(list, `${prefix}:disk`)).map(({ attributes }) => ({
    target: attributes.get("target") ?? "",
    source: attributes.get("source") ?? "",
  }));
}

/** libvirt adds the prefix to each element. */
export function leftDisksElement(disks: readonly LeftDisk[]): XmlElement {
  return newElement(
    "disks",
    {},
    disks.map((disk) => newElement("disk", { ...disk })),
  );
}
