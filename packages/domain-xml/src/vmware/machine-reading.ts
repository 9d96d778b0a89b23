/**
 * Parses `<domain type='vmware'>`, libvirt's format for vSphere guests. Anything that vSphere cannot represent is an
 * error: dropping it would leave the guest silently without something that its policy promises.
 *
 * Source: https://libvirt.org/drvesx.html
 */
import { sizeKib } from "../memory-size.ts";
import { errorAt, type SpecError } from "../spec-error.ts";
import { normalUuid, uuidElement } from "../uuid.ts";
import { attributeOf, childNamed, childrenNamed, descend, elementsOf, textOf, type XmlElement } from "../xml-tree.ts";
import {
  type DriveBus,
  driveSlot,
  type Machine,
  type MachineDrive,
  type MachineNic,
  type NicModel,
  nicModels,
  type ScsiModel,
  scsiModels,
} from "./machine.ts";

export interface MachineReading {
  readonly machine: Machine;
  readonly errors: readonly SpecError[];
}

/** Converts KiB to MiB, rounded up to the multiple of 4 MiB that vSphere requires. */
export function memoryMibOf(kib: number): number {
  return Math.ceil(kib / 4096) * 4;
}

/** Parses a definition's root element. Parts with errors are omitted from the machine. */
export function readMachine(root: XmlElement): MachineReading {
  const reader = new MachineReader();
  const machine = reader.read(root);
  return { machine, errors: reader.errors };
}

/** Elements whose value is fixed for every vSphere guest, each with a check for that value. */
const fixed: Readonly<Record<string, (element: XmlElement) => boolean>> = {
  on_poweroff: (element) => textOf(element) === "destroy",
  on_reboot: (element) => textOf(element) === "restart",
  on_crash: (element) => textOf(element) === "destroy",
  clock: (element) => attributeOf(element, "offset") === "utc" && elementsOf(element).length === 0,
};

const known = new Set(["name", "uuid", "description", "memory", "currentMemory", "vcpu", "os", "devices"]);

/** Supported devices, with the child elements that each may have. */
const deviceParts: Readonly<Record<string, readonly string[]>> = {
  disk: ["source", "target", "address", "readonly"],
  controller: ["address"],
  interface: ["mac", "source", "model"],
};

class MachineReader {
  readonly errors: SpecError[] = [];

  read(root: XmlElement): Machine {
    for (const element of elementsOf(root)) this.#checkPart(element);
    const [memory, current] = [childNamed(root, "memory"), childNamed(root, "currentMemory")];
    if (memory !== undefined && current !== undefined && sizeKib(memory) !== sizeKib(current))
      this.#unsupported(current, "A vSphere guest cannot start with less than its maximum memory.");
    const devices = childNamed(root, "devices");
    const parts = devices === undefined ? [] : elementsOf(devices);
    const [uuid, vcpu] = [uuidElement(root), childNamed(root, "vcpu")];
    const normal = uuid === undefined ? undefined : normalUuid(textOf(uuid));
    const memoryKib = sizeKib(childNamed(root, "memory") ?? root) ?? 0;
    const os = childNamed(root, "os");
    return {
      name: textOf(childNamed(root, "name") ?? root),
      ...(normal === undefined ? {} : { uuid: normal }),
      is64Bit: attributeOf(descend(root, "os", "type") ?? root, "arch") !== "i686",
      firmware: os !== undefined && attributeOf(os, "firmware") === "efi" ? "efi" : "bios",
      notes: textOf(childNamed(root, "description") ?? { ...root, children: [] }),
      memoryMib: memoryMibOf(memoryKib),
      vcpus: vcpu === undefined ? 1 : Number(textOf(vcpu)),
      scsi: new Map(parts.flatMap((part) => (part.name === "controller" ? this.#controller(part) : []))),
      drives: parts.flatMap((part) => (part.name === "disk" ? this.#drive(part) : [])),
      nics: parts.flatMap((part) => (part.name === "interface" ? this.#nic(part) : [])),
    };
  }

  #checkPart(part: XmlElement): void {
    const isFixed = fixed[part.name];
    if (isFixed === undefined && !known.has(part.name))
      this.#unsupported(part, `A vSphere guest does not support <${part.name}>.`);
    else if (isFixed?.(part) === false) this.#unsupported(part, `<${part.name}> of a vSphere guest cannot be changed.`);
    if (part.name === "vcpu" && attributeOf(part, "current") !== undefined)
      this.#unsupported(
        part,
        "A vSphere guest cannot start with fewer than its maximum number of vCPUs.",
        "<vcpu>2</vcpu>",
      );
    if (part.name === "os") this.#checkSystem(part);
    if (part.name !== "devices") return;
    for (const device of elementsOf(part)) {
      const parts = deviceParts[device.name];
      if (parts === undefined)
        this.#unsupported(device, `<${device.name}> cannot be added to a vSphere guest by policy; add it in vSphere.`);
      const others = parts === undefined ? [] : elementsOf(device).filter(({ name }) => !parts.includes(name));
      for (const other of others) this.#unsupported(other, `<${other.name}> of a ${device.name} is set in vSphere.`);
    }
  }

  #checkSystem(os: XmlElement): void {
    const type = childNamed(os, "type");
    if (type !== undefined && textOf(type) !== "hvm")
      this.#unsupported(type, "vSphere supports full virtualization (hvm) only.", "<type arch='x86_64'>hvm</type>");
    for (const part of elementsOf(os)) {
      if (part.name !== "type") this.#unsupported(part, `<${part.name}> of a guest is set in vSphere.`);
    }
  }

  #controller(controller: XmlElement): readonly (readonly [number, ScsiModel])[] {
    const [type, index] = [attributeOf(controller, "type"), Number(attributeOf(controller, "index") ?? 0)];
    // IDE and SATA controllers are implicit.
    if (type === "ide" || type === "sata") return [];
    const model = attributeOf(controller, "model") ?? "lsilogic";
    if (type !== "scsi" || !isOneOf(scsiModels, model) || !(index >= 0 && index < 4)) {
      const hint = "<controller type='scsi' index='0' model='vmpvscsi'/>";
      return this.#unsupported(
        controller,
        `vSphere has SCSI controllers 0 to 3 of model ${scsiModels.join(", ")}.`,
        hint,
      );
    }
    return [[index, model]];
  }

  #drive(disk: XmlElement): readonly MachineDrive[] {
    const kind = attributeOf(disk, "device") ?? "disk";
    const target = childNamed(disk, "target") ?? disk;
    const name = attributeOf(target, "dev") ?? "";
    const bus = attributeOf(target, "bus") ?? (name.startsWith("hd") ? "ide" : "scsi");
    if ((kind !== "disk" && kind !== "cdrom") || (attributeOf(disk, "type") ?? "file") !== "file")
      return this.#unsupported(
        disk,
        "A vSphere disk must be a file in a datastore.",
        "<disk type='file' device='disk'>",
      );
    const slot = isOneOf(["scsi", "ide", "sata"] as const, bus) ? driveSlot(bus, name) : undefined;
    if (slot === undefined) {
      const message = `vSphere has no drive "${name}" on bus "${bus}"; names are sda (scsi), hda (ide), sata0 (sata).`;
      return this.#unsupported(target, message, "<target dev='sda' bus='scsi'/>");
    }
    const file = attributeOf(childNamed(disk, "source") ?? disk, "file");
    if (file === undefined && kind === "cdrom") return [{ bus: bus as DriveBus, ...slot, kind }];
    if (file === undefined || !/^\[[^\]]+\] \S/.test(file)) {
      const message = `"${file ?? ""}" is not a datastore path.`;
      const at = childNamed(disk, "source") ?? disk;
      return this.#unsupported(at, message, "<source file='[datastore1] web1/web1.vmdk'/>");
    }
    return [{ bus: bus as DriveBus, ...slot, kind, file }];
  }

  #nic(nic: XmlElement): readonly MachineNic[] {
    const source = childNamed(nic, "source") ?? nic;
    const network = attributeOf(source, "bridge");
    if (attributeOf(nic, "type") !== "bridge" || network === undefined) {
      const message = "A vSphere NIC must be connected to a port group.";
      return this.#unsupported(nic, message, "<interface type='bridge'><source bridge='VM Network'/>");
    }
    const [modelElement, mac] = [childNamed(nic, "model"), childrenNamed(nic, "mac")[0]];
    const model = modelElement === undefined ? "vmxnet3" : (attributeOf(modelElement, "type") ?? "");
    if (!isOneOf(nicModels, model))
      return this.#unsupported(
        modelElement ?? nic,
        `vSphere has no NIC model "${model}"; use one of ${nicModels.join(", ")}.`,
      );
    const address = mac === undefined ? undefined : attributeOf(mac, "address")?.toLowerCase();
    return [{ model: model satisfies NicModel, network, ...(address === undefined ? {} : { mac: address }) }];
  }

  #unsupported(at: XmlElement, message: string, hint?: string): [] {
    this.errors.push(errorAt("SPEC_NOT_IN_VSPHERE", message, at, hint));
    return [];
  }
}

function isOneOf<Value extends string>(values: readonly Value[], value: string): value is Value {
  return (values as readonly string[]).includes(value);
}
