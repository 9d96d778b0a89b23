/** The seed's content is in the definition's metadata, so any host that has the definition can build the seed. */
import type { CloudLogin } from "@berth/model";
import { guestDisks } from "./guest-disks.ts";
import { childNamed, descend, newElement, textOf, type XmlElement } from "./xml-tree.ts";

/** Local to each host, whatever storage is shared, and writable under the agent's systemd unit. */
export const seedDirectory = "/run/libvirt/berth/seeds";

const userDataName = "seed:user-data";

export function isSeedPath(path: string): boolean {
  return path.startsWith(`${seedDirectory}/`) && /^[^/]+\.iso$/.test(path.slice(seedDirectory.length + 1));
}

/** A virtio disk, because the kernels of some cloud images have no driver for a SATA CD drive. */
export function seedDisk(guest: string): XmlElement {
  return newElement("disk", { type: "file", device: "disk" }, [
    newElement("driver", { name: "qemu", type: "raw" }),
    newElement("source", { file: `${seedDirectory}/${guest}.iso` }),
    newElement("target", { dev: "vdz", bus: "virtio" }),
    newElement("readonly"),
  ]);
}

/** The content is JSON, which cloud-init reads as YAML. */
export function userDataElement({ user, keys }: CloudLogin): XmlElement {
  const account = { name: user, shell: "/bin/bash", sudo: "ALL=(ALL) NOPASSWD:ALL", ssh_authorized_keys: keys };
  const config = { users: [account], ...(user === "root" && { disable_root: false }) };
  return newElement(userDataName, { "xmlns:seed": "urn:berth:seed:1" }, [JSON.stringify(config)]);
}

export interface CloudSeed {
  readonly path: string;
  /** File contents by name, as cloud-init's NoCloud data source expects them. */
  readonly files: Readonly<Record<string, string>>;
}

export function cloudSeedOf(domain: XmlElement): CloudSeed | undefined {
  const path = guestDisks(domain).find(({ place }) => isSeedPath(place))?.place;
  if (path === undefined) return undefined;
  const text = (element: XmlElement | undefined) => element && textOf(element);
  const name = text(descend(domain, "metadata", "berth:guest", "berth:hostname")) ?? text(childNamed(domain, "name"));
  // The instance ID must be stable, or cloud-init would set the guest up again with new host keys.
  const identity = { "instance-id": text(childNamed(domain, "uuid")), "local-hostname": name };
  const userData = text(descend(domain, "metadata", userDataName)) ?? "{}";
  return { path, files: { "meta-data": `${JSON.stringify(identity)}\n`, "user-data": `#cloud-config\n${userData}\n` } };
}
