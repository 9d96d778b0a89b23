import { attributeOf, childNamed, withoutChildren, type XmlElement } from "./xml-tree.ts";

/** Whether two devices have the same type, model and bus, so that one fits at the other's address. */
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

/**
 * Prepares a device for another definition: removes its address, so that libvirt picks a free one, unless policy states
 * the address.
 */
export function copyDevice(device: XmlElement, stated: XmlElement | undefined): XmlElement {
  const states = stated !== undefined && childNamed(stated, "address") !== undefined;
  return states ? device : withoutChildren(device, "address");
}
