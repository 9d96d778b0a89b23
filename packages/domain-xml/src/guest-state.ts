import { type GuestDisk, readDisk } from "./guest-disks.ts";
import {
  attributeOf,
  childNamed,
  childrenNamed,
  descend,
  newElement,
  textOf,
  withAttribute,
  withChild,
  withoutChildren,
  type XmlElement,
} from "./xml-tree.ts";

export interface WrittenDisk {
  readonly target: string;
  readonly source: Pick<GuestDisk, "type" | "place" | "protocol" | "servers">;
  /** The locations of the disk's backing images, topmost first, as far as the definition lists them. */
  readonly backing: readonly string[];
}

export interface StatedImage {
  readonly source: WrittenDisk["source"];
  readonly format: string | undefined;
}

export interface ImageChain {
  readonly target: string;
  /** The disk's own image, and then its backing images. */
  readonly images: readonly StatedImage[];
  /** Whether an empty `<backingStore/>` ends the list. Otherwise libvirt follows the header of the last image. */
  readonly isWhole: boolean;
}

export interface FirmwareLocation {
  readonly kind: "nvram" | "tpm";
  readonly path: string;
  readonly isDirectory: boolean;
}

const targetOf = (disk: XmlElement) => childNamed(disk, "target")?.attributes.get("dev") ?? "";
const devicesOf = (domain: XmlElement, name: string) => childrenNamed(childNamed(domain, "devices") ?? domain, name);

/** Omits read-only and `<transient/>` disks, because nothing written to them outlasts the guest's run. */
export function writtenDisks(domain: XmlElement): readonly WrittenDisk[] {
  return devicesOf(domain, "disk").flatMap((element) => {
    const source = isWritten(element) ? sourceOf(element) : undefined;
    return source === undefined ? [] : [{ target: targetOf(element), source, backing: backingOf(element) }];
  });
}

/** Returns the images of each of the {@link writtenDisks}, in the same order. */
export function writtenChains(domain: XmlElement): readonly ImageChain[] {
  return devicesOf(domain, "disk").flatMap((disk) => {
    const images: StatedImage[] = [];
    let element = isWritten(disk) ? disk : undefined;
    for (; element !== undefined; element = childNamed(element, "backingStore")) {
      const source = sourceOf(element);
      if (source === undefined) break;
      const format = childNamed(element, element === disk ? "driver" : "format")?.attributes.get("type");
      images.push({ source, format: format ?? (element === disk ? "raw" : undefined) });
    }
    return images.length === 0 ? [] : [{ target: targetOf(disk), images, isWhole: element !== undefined }];
  });
}

function isWritten(disk: XmlElement): boolean {
  const isKept = ["readonly", "transient"].every((name) => childNamed(disk, name) === undefined);
  return isKept && attributeOf(disk, "device") !== "cdrom";
}

function sourceOf(image: XmlElement): WrittenDisk["source"] | undefined {
  const disk = readDisk(image);
  if (disk === undefined) return undefined;
  const { type, place, protocol, servers } = disk;
  return { type, place, servers, ...(protocol !== undefined && { protocol }) };
}

/** Returns the host directories that a guest writes to: virtiofs and 9p shares, and a container's mounts. */
export function writtenShares(domain: XmlElement): readonly WrittenDisk[] {
  return devicesOf(domain, "filesystem").flatMap((share) => {
    const [place, target = ""] = ["source", "target"].map((name) => childNamed(share, name)?.attributes.get("dir"));
    // A container that borrows the root directory of its host expects another one on each host.
    const hasOwnFiles = (attributeOf(share, "type") ?? "mount") === "mount" && place !== "/";
    if (place === undefined || !hasOwnFiles || childNamed(share, "readonly") !== undefined) return [];
    return [{ target, source: { type: "dir", place, servers: [] }, backing: [] }];
  });
}

function backingOf(element: XmlElement): string[] {
  const store = childNamed(element, "backingStore");
  const image = store && readDisk(store);
  return store === undefined || image === undefined ? [] : [image.place, ...backingOf(store)];
}

/** Switches the disk `target` to a qcow2 overlay. libvirt then reads the backing chain from the images. */
export function withOverlay(domain: XmlElement, target: string, path: string): XmlElement {
  const devices = childNamed(domain, "devices");
  if (devices === undefined) return domain;
  const children = devices.children.map((node) => {
    if (typeof node === "string" || node.name !== "disk" || targetOf(node) !== target) return node;
    const driver = withAttribute(childNamed(node, "driver") ?? newElement("driver"), "type", "qcow2");
    const source = withAttribute(newElement("source"), "file", path);
    return withChild(withChild(withoutChildren(withAttribute(node, "type", "file"), "backingStore"), driver), source);
  });
  return withChild(domain, { ...devices, children });
}

/** With `firmware='efi'`, libvirt 9 names the file of UEFI variables only while the guest runs. */
export function withImpliedNvram(domain: XmlElement): XmlElement {
  const os = childNamed(domain, "os");
  if (os?.attributes.get("firmware") !== "efi" || childNamed(os, "nvram")) return domain;
  const isStateless = childNamed(os, "loader")?.attributes.get("stateless") === "yes";
  return isStateless ? domain : withChild(domain, withChild(os, newElement("nvram")));
}

/** If the definition names none, libvirt's defaults apply (formatdomain, "BIOS bootloader" and "TPM device"). */
export function firmwareLocations(domain: XmlElement): readonly FirmwareLocation[] {
  const text = (name: string) => textOf(childNamed(domain, name) ?? newElement(name));
  const nvram = descend(withImpliedNvram(domain), "os", "nvram");
  const source = nvram && childNamed(nvram, "source");
  const variables =
    source === undefined
      ? nvram && (textOf(nvram) || `/var/lib/libvirt/qemu/nvram/${text("name")}_VARS.fd`)
      : attributeOf(source, "file");
  const tpms = devicesOf(domain, "tpm").flatMap((tpm): FirmwareLocation[] => {
    const backend = childNamed(tpm, "backend");
    if (backend === undefined || attributeOf(backend, "type") !== "emulator") return [];
    const stated = childNamed(backend, "source")?.attributes;
    const version = attributeOf(backend, "version") === "1.2" ? "tpm1.2" : "tpm2";
    const path = stated?.get("path") ?? `/var/lib/libvirt/swtpm/${text("uuid")}/${version}`;
    return [{ kind: "tpm", path, isDirectory: stated?.get("type") !== "file" }];
  });
  return [
    ...(variables === undefined ? [] : [{ kind: "nvram", path: variables, isDirectory: false } as const]),
    ...tpms,
  ];
}
