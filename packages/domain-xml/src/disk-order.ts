import { disksByTarget } from "./disk-images.ts";
import { attributeOf, childNamed, type XmlElement } from "./xml-tree.ts";

const addressParts = ["domain", "controller", "bus", "slot", "function", "target", "unit"];

/**
 * Whether the guest's kernel finds these disks first, and in this order. It names disks by their places on one kind of
 * bus, whatever their targets are called.
 */
export function areFoundInOrder(domain: XmlElement, targets: readonly string[]): boolean {
  const disks = [...disksByTarget(domain)].filter(([, disk]) => (attributeOf(disk, "device") ?? "disk") === "disk");
  const places = disks.map(([target, disk]) => {
    const address = childNamed(disk, "address");
    const numbers = addressParts.map((part) => Number(address?.attributes.get(part) ?? 0));
    const bus = childNamed(disk, "target")?.attributes.get("bus") ?? target.slice(0, 2);
    return { target, bus, order: numbers.map((each) => each.toString(16).padStart(4, "0")).join() };
  });
  const found = places.toSorted((a, b) => Number(a.order > b.order) - Number(a.order < b.order));
  return (
    new Set(places.map(({ bus }) => bus)).size <= 1 && targets.every((each, index) => found[index]?.target === each)
  );
}
