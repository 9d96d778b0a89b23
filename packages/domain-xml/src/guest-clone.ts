import type { StaticAddresses } from "@berth/model";
import { isSeedPath, seedDisk, staticAddressesElement, staticAddressesName } from "./cloud-seed.ts";
import { describeSource, hasEncryptedImage, withImageOf } from "./disk-images.ts";
import { exclusiveResources } from "./exclusive-resources.ts";
import { diskDevice } from "./guest-changes.ts";
import { deviceKey, devicesIn } from "./guest-hardware.ts";
import { withImpliedNvram } from "./guest-state.ts";
import { withoutLeftDisks } from "./left-disks.ts";
import { guestMac } from "./uuid.ts";
import {
  childNamed,
  newElement,
  withAttribute,
  withChild,
  withoutChildren,
  withText,
  type XmlElement,
} from "./xml-tree.ts";

export interface CloneIdentity {
  readonly name: string;
  readonly uuid: string;
  /** The copy of each disk by its target: the path of a qcow2 image, or the `<disk>` of a volume. */
  readonly disks: ReadonlyMap<string, string | XmlElement>;
  readonly nvram: string;
}

export function clonedDefinition(original: XmlElement, identity: CloneIdentity): XmlElement {
  const { name, uuid, nvram } = identity;
  const changes: Readonly<Record<string, (element: XmlElement) => XmlElement | undefined>> = {
    name: (element) => withText(element, name),
    uuid: (element) => withText(element, uuid),
    genid: (element) => withText(element, ""),
    title: () => undefined,
    "metadata/berth:guest": () => undefined,
    [`metadata/${staticAddressesName}`]: () => undefined,
    "os/nvram": (element) => withText(withAttribute(element, "type", undefined), nvram),
    "sysinfo/system/entry": (entry) => (entry.attributes.get("name") === "uuid" ? withText(entry, uuid) : entry),
    devices: (element) => ({
      ...element,
      children: devicesIn(original).map((each, index) => clonedDevice(each, index, identity)),
    }),
  };
  const visit = (element: XmlElement, prefix: string): XmlElement => ({
    ...element,
    children: element.children.flatMap((node): XmlElement["children"] => {
      if (typeof node === "string") return [node];
      const change = changes[prefix + node.name];
      return [change === undefined ? visit(node, `${prefix}${node.name}/`) : change(node)].filter(
        (each) => each !== undefined,
      );
    }),
  });
  return visit(withImpliedNvram(withoutLeftDisks(original)), "");
}

function clonedDevice(device: XmlElement, index: number, { name, uuid, disks }: CloneIdentity): XmlElement {
  switch (device.name) {
    case "disk": {
      if (isSeedPath(describeSource(device))) return withImageOf(device, seedDisk(name));
      const copy = disks.get(deviceKey(device));
      return copy === undefined
        ? device
        : withImageOf(device, typeof copy === "string" ? diskDevice("", copy, "qcow2") : copy);
    }
    case "interface": {
      const nic = withChild(
        withoutChildren(device, "target"),
        newElement("mac", { address: guestMac(name, index, uuid) }),
      );
      const port = childNamed(nic, "virtualport");
      return port?.attributes.get("type") === "openvswitch" ? withChild(nic, withoutChildren(port, "parameters")) : nic;
    }
    case "graphics":
      return device.attributes.get("autoport") === "no"
        ? withAttribute(withAttribute(device, "port", undefined), "autoport", "yes")
        : device;
    case "channel":
      return device.attributes.get("type") === "unix" ? withoutChildren(device, "source") : device;
    default:
      return device;
  }
}

/** Says why a clone could not run beside its original, or would expose its data. */
export function cloneObstacle(original: XmlElement, clone: XmlElement): string | undefined {
  for (const disk of devicesIn(original).filter(({ name }) => name === "disk")) {
    const subject = `its disk ${deviceKey(disk)}`;
    if (childNamed(disk, "shareable")) return `${subject} is shared with other guests`;
    if (childNamed(disk, "transient") || disk.attributes.get("device") === "lun")
      return `${subject} is transient or passed through`;
    if (hasEncryptedImage(disk)) return `${subject} is encrypted, and the copy would not be`;
  }
  const taken = new Set(exclusiveResources(original).map(({ what }) => what));
  const shared = exclusiveResources(clone).find(({ what }) => taken.has(what));
  return shared && `both guests would have the same ${shared.what}`;
}

export interface FirstInterface {
  readonly mac?: string | undefined;
  readonly vlan?: number | undefined;
  readonly ip?: StaticAddresses | undefined;
}

/** Changes the first interface of a clone. Its addresses need a cloud-init seed. */
export function withFirstInterface(clone: XmlElement, { mac, vlan, ip }: FirstInterface): XmlElement {
  const first = devicesIn(clone).find(({ name }) => name === "interface");
  const parts = [
    mac !== undefined && newElement("mac", { address: mac }),
    vlan !== undefined && newElement("vlan", {}, [newElement("tag", { id: String(vlan) })]),
  ].filter((part) => part !== false);
  const devices = devicesIn(clone).map((device) => (device === first ? parts.reduce(withChild, device) : device));
  const changed = withChild(clone, newElement("devices", {}, devices));
  const addresses = staticAddressesElement({ ...(ip && { ip }) });
  return addresses
    ? withChild(changed, withChild(childNamed(clone, "metadata") ?? newElement("metadata"), addresses))
    : changed;
}
