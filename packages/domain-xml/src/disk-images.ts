import { isEqual } from "./element-outline.ts";
import { readDisk } from "./guest-disks.ts";
import {
  attributeOf,
  childNamed,
  childrenNamed,
  newElement,
  textOf,
  withAttribute,
  withChild,
  withoutChildren,
  type XmlElement,
} from "./xml-tree.ts";

export function disksByTarget(domain: XmlElement): ReadonlyMap<string, XmlElement> {
  const disks = childrenNamed(childNamed(domain, "devices") ?? domain, "disk").filter((disk) => readDisk(disk));
  return new Map(disks.map((disk) => [targetOf(disk), disk]));
}

export function mapDisks(
  domain: XmlElement,
  change: (disk: XmlElement, target: string) => XmlElement | [],
): XmlElement {
  const devices = childNamed(domain, "devices");
  if (devices === undefined) return domain;
  const children = devices.children.flatMap((node) =>
    typeof node !== "string" && node.name === "disk" ? change(node, targetOf(node)) : node,
  );
  return withChild(domain, { ...devices, children });
}

function targetOf(disk: XmlElement): string {
  return childNamed(disk, "target")?.attributes.get("dev") ?? "";
}

export function isWritableDisk(disk: XmlElement): boolean {
  return attributeOf(disk, "device") !== "cdrom" && childNamed(disk, "readonly") === undefined;
}

export function diskSerial(disk: XmlElement): string | undefined {
  const serial = childNamed(disk, "serial");
  return serial && textOf(serial);
}

export function imageFormat(disk: XmlElement): string | undefined {
  return childNamed(disk, "driver")?.attributes.get("type");
}

/** Returns a disk's backing images, topmost first. */
export function backingChain(disk: XmlElement): readonly XmlElement[] {
  const store = childNamed(disk, "backingStore");
  return store === undefined || readDisk(store) === undefined ? [] : [store, ...backingChain(store)];
}

/** Whether libvirt encrypts this one image: the top of a `<disk>`, or a `<backingStore>`. */
export function isEncrypted(image: XmlElement): boolean {
  return [image, childNamed(image, "source")].some((parent) => parent && childNamed(parent, "encryption"));
}

export function hasEncryptedImage(disk: XmlElement): boolean {
  return [disk, ...backingChain(disk)].some(isEncrypted);
}

/** Returns the images that are not encrypted, although an image below them is. */
export function plainOverlays(disk: XmlElement): readonly string[] {
  const chain = [disk, ...backingChain(disk)];
  return chain.filter((image) => !isEncrypted(image) && hasEncryptedImage(image)).map(describeSource);
}

/** Describes a disk's source as a path, `pool/volume` or `protocol://server/name`. */
export function describeSource(disk: XmlElement): string {
  const { place = "no image", protocol, servers = [] } = readDisk(disk) ?? {};
  return protocol === undefined ? place : `${protocol}://${servers.join(",")}/${place === "-" ? "" : place}`;
}

/** Protocols whose servers are interchangeable entry points to one cluster. */
const clustered: ReadonlySet<string | undefined> = new Set(["rbd", "gluster"]);

/** A port that only one of the two sources states is assumed to be libvirt's default. */
export function sameSource(left: XmlElement, right: XmlElement): boolean {
  const [one = [], other = []] = [left, right].map((disk) => readDisk(disk)?.servers);
  const matches = (a: string, b: string) => a === b || a.startsWith(`${b}:`) || b.startsWith(`${a}:`);
  const sameServers = one.length === other.length && one.every((a) => other.some((b) => matches(a, b)));
  return sameServers && sameName(left, right);
}

/** As {@link sameSource}, but the list of a cluster's servers may differ. */
export function sameImageName(left: XmlElement, right: XmlElement): boolean {
  return clustered.has(readDisk(left)?.protocol) ? sameName(left, right) : sameSource(left, right);
}

function sameName(left: XmlElement, right: XmlElement): boolean {
  const [one, other] = [left, right].map((disk) => {
    const { place, protocol } = readDisk(disk) ?? {};
    // An iSCSI target without a LUN means LUN 0.
    return place && `${protocol ?? ""} ${protocol === "iscsi" ? place.replace(/\/0$/, "") : place}`;
  });
  return one !== undefined && one === other;
}

export function sameImage(left: XmlElement, right: XmlElement): boolean {
  const sameChain = isEqual(childNamed(left, "backingStore"), childNamed(right, "backingStore"));
  return sameChain && sameSource(left, right) && imageFormat(left) === imageFormat(right);
}

export function withLayoutOf(disk: XmlElement, current: XmlElement): XmlElement {
  const chained = withPartOf(disk, current, "backingStore");
  if (imageFormat(disk) === imageFormat(current)) return chained;
  const name = childNamed(current, "driver")?.attributes.get("name");
  const driver = childNamed(disk, "driver") ?? newElement("driver", { name });
  return withChild(chained, withAttribute(driver, "type", imageFormat(current)));
}

/** Returns `disk` with the image of `current`, including the image's credentials and encryption. */
export function withImageOf(disk: XmlElement, current: XmlElement): XmlElement {
  const typed = withAttribute(withLayoutOf(disk, current), "type", attributeOf(current, "type"));
  return ["source", "auth", "encryption"].reduce((result, name) => withPartOf(result, current, name), typed);
}

function withPartOf(disk: XmlElement, current: XmlElement, name: string): XmlElement {
  const part = childNamed(current, name);
  return part === undefined ? withoutChildren(disk, name) : withChild(disk, part);
}

/** Switches each disk to the overlay that `running` has on top of its image, if there is one. */
export function onOverlays(definition: XmlElement, running: XmlElement): XmlElement {
  const disks = disksByTarget(running);
  return mapDisks(definition, (disk, target) => {
    const current = disks.get(target);
    const isBelow = current !== undefined && backingChain(current).some((image) => sameSource(disk, image));
    return isBelow ? withImageOf(disk, current) : disk;
  });
}
