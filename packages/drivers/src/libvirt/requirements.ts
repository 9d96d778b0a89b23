/** Lists only requirements whose absence is certain to fail a start. Source: libvirt.org/formatdomain.html */
import {
  attributeOf,
  childNamed,
  childrenNamed,
  cloudSeedOf,
  descend,
  elementsOf,
  isSeedPath,
  newElement,
  normalUuid,
  readDisk,
  textOf,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import type { PathUse, Requirement } from "../host-fit.ts";
import { childAttribute, devicesOf } from "./migration/running-disks.ts";
import { withoutAdditions } from "./older-libvirt.ts";

const pathTypes: Readonly<Record<string, PathUse["as"]>> = { file: "file", block: "device", dir: "directory" };

export function diskRequirements(domain: XmlElement): Requirement[] {
  return devicesOf(domain, "disk").flatMap((disk) => {
    // The cloud-init seed is no requirement, because each host builds it on demand.
    if (isOptional(disk) || isSeedPath(readDisk(disk)?.place ?? "")) return [];
    const isMedium = ["cdrom", "floppy"].includes(attributeOf(disk, "device") ?? "");
    const isWritten = !isMedium && childNamed(disk, "readonly") === undefined;
    const owner = isWritten ? { disk: childAttribute(disk, "target", "dev") ?? "" } : {};
    return chainOf(disk).flatMap((image, depth): Requirement[] => {
      const source = readDisk(image);
      const what = depth > 0 ? "backing image" : isMedium ? "medium" : "disk";
      const isTransient = childNamed(disk, "transient") !== undefined;
      const use = { isWritten: isWritten && depth === 0 && !isTransient, isOpenedByQemu: hasDefaultUser(domain) };
      if (source?.type === "volume") return [{ kind: "volume", what, volume: source.place, use, ...owner }];
      const as = pathTypes[source?.type ?? ""];
      // The path of a passed file descriptor is only a label.
      if (as === undefined || childAttribute(image, "source", "fdgroup")) return [];
      return pathRequirement(what, source?.place, { use: { as, ...use }, ...owner });
    });
  });
}

/** Whether the definition leaves it to libvirt's configuration which user QEMU runs as. */
function hasDefaultUser(domain: XmlElement): boolean {
  return childrenNamed(domain, "seclabel").every((label) => attributeOf(label, "type") === "dynamic");
}

export function hostRequirements(domain: XmlElement): Requirement[] {
  const text = (...path: string[]) => {
    const element = descend(domain, ...path);
    return element && textOf(element);
  };
  const image = { use: { as: "file", isOpenedByQemu: hasDefaultUser(domain) } } as const;
  const shares = devicesOf(domain, "filesystem").filter((each) => (attributeOf(each, "type") ?? "mount") === "mount");
  return [
    ...devicesOf(domain, "interface").flatMap(interfaceRequirements),
    ...secretsIn(childNamed(domain, "devices") ?? domain),
    ...devicesOf(domain, "hostdev").flatMap(hostDeviceRequirements),
    ...modelRequirements(withoutAdditions(domain)),
    ...(cloudSeedOf(domain) === undefined ? [] : [{ kind: "seed-tool" } as const]),
    ...shares.flatMap((share) =>
      pathRequirement("shared directory", childAttribute(share, "source", "dir"), { use: { as: "directory" } }),
    ),
    ...pathRequirement("emulator", text("devices", "emulator"), { use: { as: "program" } }),
    ...pathRequirement("firmware", text("os", "loader"), image),
    ...["kernel", "initrd", "dtb"].flatMap((name) => pathRequirement(name, text("os", name), image)),
    {
      kind: "machine",
      machine: machineOf(domain),
      needsEfi: childAttribute(domain, "os", "firmware") === "efi" && !text("os", "loader"),
      ...comparedCpu(domain),
      ...optionalParts(domain),
    },
  ];
}

/** Distributions package SPICE, QXL and the TPM emulator separately. */
function optionalParts(domain: XmlElement): { offers?: (readonly [string, string, string])[] } {
  const values = (device: string, list: string, read: (element: XmlElement) => string | undefined) =>
    devicesOf(domain, device)
      .flatMap((element) => read(element) ?? [])
      .map((value) => [device, list, value] as const);
  const offers = [
    ...values("graphics", "type", (graphics) => attributeOf(graphics, "type")),
    ...values("video", "modelType", (video) => childAttribute(video, "model", "type")),
    ...values("tpm", "backendModel", (tpm) => childAttribute(tpm, "backend", "type")),
  ].filter(([, , value]) => value !== "none");
  return offers.length === 0 ? {} : { offers };
}

export function machineOf(domain: XmlElement) {
  const [emulator, machine] = [descend(domain, "devices", "emulator"), descend(domain, "os", "type")?.attributes];
  return {
    emulator: emulator && textOf(emulator),
    arch: machine?.get("arch"),
    machine: machine?.get("machine"),
    type: domain.attributes.get("type"),
  };
}

/** Devices that have gained models since libvirt 9.0, with the attribute that names the model. */
const modelAttributes = { watchdog: "model", panic: "model", sound: "model", audio: "type" };

function modelRequirements(domain: XmlElement): Requirement[] {
  return Object.entries(modelAttributes).flatMap(([device, attribute]) =>
    devicesOf(domain, device).flatMap((element): Requirement[] => {
      const model = attributeOf(element, attribute);
      // libvirt gives nearly every guest an audio back end of type `none`.
      if (model === undefined || model === "none") return [];
      const xml = writeXml(newElement(device, { [attribute]: model, ...(device === "audio" && { id: "1" }) }));
      return [{ kind: "device-model", device, model, xml }];
    }),
  );
}

/** Whether libvirt drops the device at boot if its source is missing. `requisite` allows that only in a migration. */
function isOptional(device: XmlElement): boolean {
  return childAttribute(device, "source", "startupPolicy") === "optional";
}

function chainOf(image: XmlElement): XmlElement[] {
  const below = childNamed(image, "backingStore");
  return below === undefined ? [image] : [image, ...chainOf(below)];
}

export function pathRequirement(
  what: string,
  path: string | undefined,
  details: { disk?: string; use?: PathUse } = {},
): Requirement[] {
  return path?.startsWith("/") ? [{ kind: "path", what, path, ...details }] : [];
}

function interfaceRequirements(nic: XmlElement): Requirement[] {
  const type = attributeOf(nic, "type");
  // In live XML an interface has the type that its network resolves to, so the network name is checked first.
  const network = childAttribute(nic, "source", "network");
  if (network !== undefined) return [{ kind: "network", name: network }];
  if (type === "hostdev") return pciRequirement(nic);
  if (type === "vdpa") return pathRequirement("vDPA device", childAttribute(nic, "source", "dev"));
  const name = type === "direct" ? childAttribute(nic, "source", "dev") : childAttribute(nic, "source", "bridge");
  // An Open vSwitch bridge is no bridge to the kernel.
  const isBridge = type === "bridge" && childNamed(nic, "virtualport") === undefined;
  return name === undefined ? [] : [{ kind: "network-device", name, ...(isBridge && { isBridge }) }];
}

function secretsIn(element: XmlElement): Requirement[] {
  const uuid = attributeOf(element, { secret: "uuid", encryption: "secret" }[element.name] ?? "");
  if (uuid !== undefined) return [{ kind: "secret", uuid: normalUuid(uuid) ?? uuid }];
  const usage = element.name === "secret" ? attributeOf(element, "usage") : undefined;
  return usage === undefined ? elementsOf(element).flatMap(secretsIn) : [{ kind: "secret", usage }];
}

function hostDeviceRequirements(device: XmlElement): Requirement[] {
  const source = childNamed(device, "source");
  if (source === undefined || isOptional(device)) return [];
  switch (attributeOf(device, "type")) {
    case "pci":
      return pciRequirement(device);
    case "mdev":
      return [
        { kind: "host-device", bus: "mdev", id: normalUuid(childAttribute(source, "address", "uuid") ?? "") ?? "" },
      ];
    case "usb": {
      const ids = ["vendor", "product"].flatMap((name) => childAttribute(source, name, "id") ?? []);
      if (ids.length === 2) return [{ kind: "host-device", bus: "usb", id: ids.map((id) => hex(id, 4)).join(":") }];
      const address = ["bus", "device"].map((name) =>
        String(Number(childAttribute(source, "address", name))).padStart(3, "0"),
      );
      return pathRequirement("USB device", `/dev/bus/usb/${address.join("/")}`);
    }
    default:
      return [];
  }
}

function pciRequirement(device: XmlElement): Requirement[] {
  const address = descend(device, "source", "address");
  if (address === undefined || attributeOf(address, "slot") === undefined) return [];
  const part = (name: string, digits: number) => hex(attributeOf(address, name) ?? "0", digits);
  const id = `${part("domain", 4)}:${part("bus", 2)}:${part("slot", 2)}.${part("function", 1)}`;
  return [{ kind: "host-device", bus: "pci", id }];
}

function hex(number: string, digits: number): string {
  return Number(number).toString(16).padStart(digits, "0");
}

/** An emulated CPU is the same everywhere, and the host's own model always matches, so neither is compared. */
export function comparedCpu(domain: XmlElement): { cpu?: string; isRunning?: true } {
  const cpu = childNamed(domain, "cpu");
  if (cpu === undefined || attributeOf(domain, "type") !== "kvm" || attributeOf(cpu, "check") === "none") return {};
  if ((attributeOf(cpu, "mode") ?? "custom") !== "custom" || childNamed(cpu, "model") === undefined) return {};
  const children = ["model", "vendor", "feature"].flatMap((name) => childrenNamed(cpu, name));
  return { cpu: writeXml({ ...cpu, children }), ...(domain.attributes.has("id") && { isRunning: true }) };
}
