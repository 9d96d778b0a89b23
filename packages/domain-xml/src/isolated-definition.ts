/** Defines a copy of a guest that shares nothing with it or with its host. A part that is not listed here is left out. */
import { clonedDefinition } from "./guest-clone.ts";
import { deviceKey, devicesIn } from "./guest-hardware.ts";
import {
  attributeOf,
  childNamed,
  elementsOf,
  newElement,
  withAttribute,
  withChild,
  withoutChildren,
  type XmlElement,
} from "./xml-tree.ts";

export interface Isolation {
  readonly name: string;
  readonly uuid: string;
  /** By target: an empty qcow2 file for the guest's writes, and the socket of the NBD server that has its data. */
  readonly disks: ReadonlyMap<string, { readonly overlay: string; readonly socket: string }>;
  readonly nvram: string;
}

const keptParts = "name uuid genid maxMemory memory vcpu vcpus iothreads iothreadids os sysinfo features cpu clock pm";
const keptDiskParts = "target address boot serial wwn vendor product blockio geometry";

function withOnly(element: XmlElement, names: string): XmlElement {
  return { ...element, children: elementsOf(element).filter(({ name }) => names.split(" ").includes(name)) };
}

export function isolatedDefinition(original: XmlElement, { disks, ...identity }: Isolation): XmlElement {
  const copy = clonedDefinition(original, { ...identity, disks: new Map() });
  const devices = devicesIn(copy).flatMap((device) => isolatedDevice(device, disks) ?? []);
  // A screenshot needs a display adapter.
  if (!devices.some(({ name }) => name === "video")) devices.push(newElement("video"));
  const [os, vcpu] = [childNamed(copy, "os") ?? newElement("os"), childNamed(copy, "vcpu")];
  const loader = childNamed(os, "loader");
  const parts = [
    newElement("devices", {}, devices),
    attributeOf(loader ?? os, "type") === "pflash" && withChild(os, withAttribute(loader ?? os, "readonly", "yes")),
    vcpu && withAttribute(withAttribute(vcpu, "cpuset", undefined), "placement", undefined),
  ];
  return parts.filter((part) => typeof part === "object").reduce(withChild, withOnly(copy, keptParts));
}

function isolatedDevice(device: XmlElement, disks: Isolation["disks"]): XmlElement | undefined {
  const [type, backend] = [attributeOf(device, "type"), childNamed(device, "backend")];
  switch (device.name) {
    case "emulator":
    case "controller":
    case "memballoon":
    case "iommu":
      return device;
    case "disk": {
      const files = disks.get(deviceKey(device));
      return files && overlayDisk(device, files);
    }
    case "input":
      return ["mouse", "keyboard", "tablet"].includes(type ?? "") ? device : undefined;
    case "video": {
      const model = withoutChildren(childNamed(device, "model") ?? newElement("model"), "acceleration");
      return attributeOf(model, "type") === "none" ? undefined : withChild(withOnly(device, "address"), model);
    }
    case "memory":
      return attributeOf(device, "model") === "dimm" ? withoutChildren(device, "source") : undefined;
    case "serial":
      return newElement("serial", { type: "null" }, withOnly(device, "target address").children);
    case "channel":
      return attributeOf(childNamed(device, "target") ?? device, "name") === "org.qemu.guest_agent.0"
        ? newElement("channel", { type: "unix" }, withOnly(device, "target address").children)
        : undefined;
    case "rng":
      return withChild(withOnly(device, "address"), newElement("backend", { model: "builtin" }));
    case "tpm":
      return backend !== undefined && attributeOf(backend, "type") === "emulator"
        ? withChild(device, withAttribute(withoutChildren(backend, "source"), "persistent_state", undefined))
        : undefined;
    default:
      return undefined;
  }
}

function overlayDisk(disk: XmlElement, { overlay, socket }: { overlay: string; socket: string }): XmlElement {
  const source = newElement("source", { protocol: "nbd" }, [newElement("host", { transport: "unix", socket })]);
  const base = [newElement("format", { type: "raw" }), source, newElement("backingStore")];
  return newElement("disk", { type: "file", device: "disk" }, [
    newElement("driver", { name: "qemu", type: "qcow2", cache: "unsafe", error_policy: "stop" }),
    newElement("source", { file: overlay }),
    newElement("backingStore", { type: "network" }, base),
    ...withOnly(disk, keptDiskParts).children,
  ]);
}
