/** The seed's content is in the definition's metadata, so any host that has the definition can build the seed. */
import type { CloudLogin } from "@berth/model";
import { guestDisks } from "./guest-disks.ts";
import { macChangeHook } from "./mac-change-hook.ts";
import { childNamed, childrenNamed, descend, newElement, textOf, type XmlElement } from "./xml-tree.ts";

/** Local to each host, whatever storage is shared, and writable under the agent's systemd unit. */
export const seedDirectory = "/run/libvirt/berth/seeds";
/** Has the seeds of guests that were left to libvirt. It outlives a reboot and a purge of Berth. */
export const keptSeedDirectory = "/var/lib/libvirt/cloud-init-seeds";

const userDataName = "seed:user-data";
const setupName = "setup:cloud-init";
export const staticAddressesName = "ip:static";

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
export function userDataElement({ user, keys, password, keepsDefaultUser }: CloudLogin): XmlElement {
  const account = {
    name: user,
    shell: "/bin/bash",
    sudo: "ALL=(ALL) NOPASSWD:ALL",
    ...(keys.length > 0 && { ssh_authorized_keys: keys }),
    ...(password !== undefined && { hashed_passwd: password, lock_passwd: false }),
  };
  const hasLogin = keys.length > 0 || password !== undefined;
  const users = keepsDefaultUser ? ["default", account] : [account];
  const config = hasLogin ? { users, ...(user === "root" && { disable_root: false }) } : {};
  return newElement(userDataName, { "xmlns:seed": "urn:berth:seed:1" }, [JSON.stringify(config)]);
}

/** A separate element, so that a release which knows only the other one leaves it alone. */
export function setupElement({ userData, hotplug }: CloudLogin): XmlElement | undefined {
  if (userData === undefined && hotplug === undefined) return undefined;
  return newElement(setupName, { "xmlns:setup": "urn:berth:setup:1", hotplug: hotplug && "online" }, [userData]);
}

export function staticAddressesElement({ ip }: Pick<CloudLogin, "ip">): XmlElement | undefined {
  if (ip === undefined) return undefined;
  const elements = (name: string, values: readonly string[]) => values.map((value) => newElement(name, {}, [value]));
  return newElement(staticAddressesName, { "xmlns:ip": "urn:berth:ip:1" }, [
    ...elements("ip:address", ip.addresses),
    ...elements("ip:gateway", ip.gateways),
    ...elements("ip:dns", ip.dns),
  ]);
}

export function staticAddressesOf(domain: XmlElement): readonly string[] {
  const stated = descend(domain, "metadata", staticAddressesName);
  return stated === undefined ? [] : childrenNamed(stated, "ip:address").map(textOf);
}

/** The MAC address of the interface that cloud-init configures, if the guest has a seed. */
export function seededMac(domain: XmlElement): string | undefined {
  const mac = descend(domain, "devices", "interface", "mac")?.attributes.get("address")?.toLowerCase();
  return seedPathOf(domain) !== undefined && /^[0-9a-f:]+$/.test(mac ?? "") ? mac : undefined;
}

function seedPathOf(domain: XmlElement): string | undefined {
  return guestDisks(domain).find(({ place }) => isSeedPath(place))?.place;
}

/** Uses version 1 of cloud-init's format, which it translates for every distribution. */
function networkConfig(domain: XmlElement): string | undefined {
  const stated = descend(domain, "metadata", staticAddressesName);
  const mac = seededMac(domain);
  if (stated === undefined || mac === undefined) return undefined;
  const values = (name: string) => childrenNamed(stated, name).map(textOf);
  const [addresses, dns] = [values("ip:address"), values("ip:dns")];
  const subnets = addresses.map((address, index) => {
    const isOfFamily = (other: string) => other.includes(":") === address.includes(":");
    // ifupdown adds addresses in order, so the route comes with the last one, when its gateway is reachable.
    const isLastOfFamily = addresses.findLastIndex(isOfFamily) === index;
    return {
      type: address.includes(":") ? "static6" : "static",
      address,
      ...(isLastOfFamily && { gateway: values("ip:gateway").find(isOfFamily) }),
      ...(index === 0 && dns.length > 0 && { dns_nameservers: dns }),
    };
  });
  return `${JSON.stringify({ version: 1, config: [{ type: "physical", name: "eth0", mac_address: mac, subnets }] })}\n`;
}

/** Debian leaves added CPUs and memory offline. */
const hotplugHook = `#!/bin/sh
mkdir -p /etc/udev/rules.d
cat > /etc/udev/rules.d/80-berth-hotplug.rules <<'RULES'
ACTION=="add", SUBSYSTEM=="cpu", ATTR{online}=="0", ATTR{online}="1"
ACTION=="add", SUBSYSTEM=="memory", ATTR{state}=="offline", ATTR{state}="online"
RULES
udevadm control --reload
udevadm trigger --action=add --subsystem-match=cpu --subsystem-match=memory
`;

const bootHook = (filename: string, content: string) => ({ type: "text/cloud-boothook", filename, content });

export interface CloudSeed {
  /** The operator's own user data in base64, which replaces the file `user-data`. */
  readonly ownUserData?: string;
  readonly path: string;
  /** File contents by name, as cloud-init's NoCloud data source expects them. */
  readonly files: Readonly<Record<string, string>>;
}

export function cloudSeedOf(domain: XmlElement): CloudSeed | undefined {
  const path = seedPathOf(domain);
  if (path === undefined) return undefined;
  const text = (element: XmlElement | undefined) => element && textOf(element);
  const name = text(descend(domain, "metadata", "berth:guest", "berth:hostname")) ?? text(childNamed(domain, "name"));
  // The instance ID must be stable, or cloud-init would set the guest up again with new host keys.
  const identity = { "instance-id": text(childNamed(domain, "uuid")), "local-hostname": name };
  const userData = text(descend(domain, "metadata", userDataName)) ?? "{}";
  const login = `#cloud-config\n${userData}\n`;
  const network = networkConfig(domain);
  const files = {
    "meta-data": `${JSON.stringify(identity)}\n`,
    "user-data": login,
    ...(network !== undefined && { "network-config": network }),
  };
  const setup = descend(domain, "metadata", setupName);
  const mac = seededMac(domain);
  if (setup === undefined && mac === undefined) return { path, files };
  // Berth's own settings are vendor data, which the operator's user data overrides key by key.
  const ownUserData = text(setup) ?? "";
  const parts = [
    ...(ownUserData === "" ? [] : [{ type: "text/cloud-config", content: login }]),
    ...(setup?.attributes.has("hotplug") ? [bootHook("berth-hotplug", hotplugHook)] : []),
    ...(mac === undefined ? [] : [bootHook("berth-mac-change", macChangeHook(mac))]),
  ];
  const vendorData = `#cloud-config-archive\n${JSON.stringify(parts)}\n`;
  return { path, files: { ...files, "vendor-data": vendorData }, ...(ownUserData !== "" && { ownUserData }) };
}
