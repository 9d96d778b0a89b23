import { attributeOf, childNamed, withoutChildren, type XmlElement } from "./xml-tree.ts";

export function sameShape(left: XmlElement, right: XmlElement): boolean {
  const parts = ([part, names]: readonly [string, readonly string[]]) => {
    const [one, other] = [childNamed(left, part), childNamed(right, part)];
    return one === undefined || other === undefined || names.every((name) => sameValue(name, one, other));
  };
  return ["type", "device", "model", "bus", "mode"].every((name) => sameValue(name, left, right)) && shape.every(parts);
}

const shape = [
  ["target", ["bus", "type"]],
  ["model", ["type", "name"]],
  ["source", ["protocol"]],
] as const;

function sameValue(name: string, left: XmlElement, right: XmlElement): boolean {
  const [one, other] = [attributeOf(left, name), attributeOf(right, name)];
  return one === undefined || other === undefined || one === other;
}

/** Removes the device's address, so that libvirt picks a free one, unless policy states the address. */
export function copyDevice(device: XmlElement, stated: XmlElement | undefined): XmlElement {
  const states = stated !== undefined && childNamed(stated, "address") !== undefined;
  return states ? device : withoutChildren(device, "address");
}
