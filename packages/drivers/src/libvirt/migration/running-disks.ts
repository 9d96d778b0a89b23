import {
  childNamed,
  childrenNamed,
  hasEncryptedImage,
  isWritableDisk,
  parseXml,
  withChild,
  withoutChildren,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection, Domain } from "node-libvirt";
import type { RunningDisk } from "../../migration-driver.ts";

/** @throws AgentError XML_INVALID */
export function rootOf(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (parse.ok) return parse.root;
  throw new AgentError("XML_INVALID", `libvirt's XML cannot be read: ${parse.problem.message}`);
}

export function devicesOf(root: XmlElement, kind: string): readonly XmlElement[] {
  return childrenNamed(childNamed(root, "devices") ?? root, kind);
}

export function childAttribute(element: XmlElement, child: string, attribute: string): string | undefined {
  return childNamed(element, child)?.attributes.get(attribute);
}

export async function runningDisks(connection: Connection, domain: Domain, root: XmlElement): Promise<RunningDisk[]> {
  const disks: RunningDisk[] = [];
  for (const disk of devicesOf(root, "disk")) {
    const path = pathOf(disk) ?? (await volumePath(connection, disk));
    if (path === undefined) continue;
    const target = childAttribute(disk, "target", "dev") ?? "";
    const { capacityBytes } = await connection.domains.blockInfo(domain, target);
    disks.push({
      target,
      path,
      capacityBytes,
      backing: backingOf(disk),
      format: childAttribute(disk, "driver", "type") ?? "raw",
      access: childNamed(disk, "readonly") ? "read" : childNamed(disk, "shareable") ? "shared" : "write",
      encrypted: hasEncryptedImage(disk),
    });
  }
  return disks;
}

/** A volume that libvirt cannot find is omitted, since the start then fails anyway. */
export async function writtenFiles(connection: Connection, root: XmlElement): Promise<string[]> {
  if (!["kvm", "qemu"].includes(root.attributes.get("type") ?? "")) return [];
  const disks = devicesOf(root, "disk").filter(isWritableDisk);
  const files = disks.map(
    (disk) => childAttribute(disk, "source", "file") ?? volumePath(connection, disk).catch(() => undefined),
  );
  return (await Promise.all(files)).filter((file) => file !== undefined);
}

function pathOf(image: XmlElement): string | undefined {
  return childAttribute(image, "source", "file") ?? childAttribute(image, "source", "dev");
}

export async function volumePath({ pools, volumes }: Connection, disk: XmlElement): Promise<string | undefined> {
  const [pool, volume] = [childAttribute(disk, "source", "pool"), childAttribute(disk, "source", "volume")];
  if (pool === undefined || volume === undefined) return undefined;
  const path = await volumes.path(await volumes.lookupByName(await pools.lookupByName(pool), volume));
  return path.startsWith("/") ? path : undefined;
}

function backingOf(image: XmlElement): readonly string[] {
  const below = childNamed(image, "backingStore");
  const path = below && pathOf(below);
  return below === undefined || path === undefined ? [] : [path, ...backingOf(below)];
}

/** A copied disk arrives as one image, and a destination file with the backing image's name may hold other data. */
export function withoutBacking(xml: string, targets: readonly string[]): string {
  const root = rootOf(xml);
  const devices = childNamed(root, "devices");
  if (devices === undefined || targets.length === 0) return xml;
  const children = devices.children.map((node) => {
    const isCopied = typeof node !== "string" && targets.includes(childAttribute(node, "target", "dev") ?? "");
    return isCopied ? withoutChildren(node, "backingStore") : node;
  });
  return writeXml(withChild(root, { ...devices, children }));
}
