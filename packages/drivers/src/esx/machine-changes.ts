/** The elements of a `VirtualMachineConfigSpec` have a fixed order. No files are created or deleted. */
import {
  childNamed,
  type DriveBus,
  driveName,
  type Machine,
  type MachineDrive,
  type MachineNic,
  newElement,
  type XmlElement,
} from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import { backingChain, type InventoryMachine, nicTypes, scsiTypes } from "./inventory-machine.ts";
import { encodeName } from "./vsphere-objects.ts";

export type NicBacking = (network: string) => XmlElement;

/**
 * Returns the elements of the spec, or none if nothing needs to change.
 *
 * @param current undefined for a guest that is to be created
 * @throws AgentError CHANGE_WAITS for changes that vSphere cannot make to an existing guest
 */
export function machineChanges(
  wanted: Machine,
  current: InventoryMachine | undefined,
  backing: NicBacking,
): XmlElement[] {
  const before = current?.machine;
  const when = (isNew: boolean, name: string, value: string | number) =>
    isNew ? [newElement(name, {}, [String(value)])] : [];
  return [
    ...when(before === undefined, "name", encodeName(wanted.name)),
    ...when(before === undefined && wanted.uuid !== undefined, "uuid", wanted.uuid ?? ""),
    ...when(before?.is64Bit !== wanted.is64Bit, "guestId", wanted.is64Bit ? "otherGuest64" : "otherGuest"),
    ...when((before?.notes ?? "") !== wanted.notes, "annotation", wanted.notes),
    ...when(before?.vcpus !== wanted.vcpus, "numCPUs", wanted.vcpus),
    ...when(before?.memoryMib !== wanted.memoryMib, "memoryMB", wanted.memoryMib),
    ...new DeviceChanges(wanted, current, backing).all(),
    ...macCheckOverrides(wanted, before),
    ...when((before?.firmware ?? "bios") !== wanted.firmware, "firmware", wanted.firmware),
  ];
}

/** Returns the drives to detach and to attach. Policy may name a disk by any file of its snapshot chain. */
export function driveChanges(wanted: Machine, current: InventoryMachine | undefined) {
  const present = [...(current?.drives ?? [])];
  const matches = ([drive, device]: (typeof present)[number], other: MachineDrive) =>
    driveName(drive) === driveName(other) &&
    drive.kind === other.kind &&
    (other.file === undefined ? drive.file === undefined : backingChain(device).includes(other.file));
  return {
    detached: present.filter((entry) => !wanted.drives.some((drive) => matches(entry, drive))),
    attached: wanted.drives.filter((drive) => !present.some((entry) => matches(entry, drive))),
  };
}

/** @throws AgentError CHANGE_WAITS if the guest would lose the disk that has its latest data */
export function refuseDiskLoss({ detached, attached }: ReturnType<typeof driveChanges>, isOff: boolean): void {
  for (const [drive, device] of detached.filter(([{ kind }]) => kind === "disk")) {
    const waits = (why: string) => new AgentError("CHANGE_WAITS", `disk ${driveName(drive)} (${drive.file}) ${why}`);
    if (backingChain(device).length > 1) throw waits("has snapshots: delete them in vSphere before it is detached");
    const isReplaced = attached.some((other) => driveName(other) === driveName(drive));
    if (isReplaced && !isOff) throw waits("is in use, and is replaced once the guest is off");
  }
}

/** Without these, ESX refuses to start a guest whose MAC is outside VMware's range (libvirt.org/drvesx.html). */
function macCheckOverrides({ nics }: Machine, before: Machine | undefined): readonly XmlElement[] {
  const known = new Set(before?.nics.map(({ mac }) => mac));
  return nics.flatMap(({ mac }, index) => {
    if (mac === undefined || known.has(mac) || mac.startsWith("00:50:56:")) return [];
    return newElement("extraConfig", { "xsi:type": "OptionValue" }, [
      newElement("key", {}, [`ethernet${index}.checkMACAddress`]),
      newElement("value", { "xsi:type": "xsd:string" }, ["false"]),
    ]);
  });
}

class DeviceChanges {
  readonly #wanted: Machine;
  readonly #current: InventoryMachine | undefined;
  readonly #backing: NicBacking;
  /** New devices have temporary negative keys until the server assigns real ones. */
  #key = -100;
  readonly #controllers = new Map<string, number>();

  constructor(wanted: Machine, current: InventoryMachine | undefined, backing: NicBacking) {
    this.#wanted = wanted;
    this.#current = current;
    this.#backing = backing;
    for (const { bus, index, key } of current?.controllers ?? idePair) this.#controllers.set(`${bus}${index}`, key);
  }

  all(): readonly XmlElement[] {
    return [...this.#newControllers(), ...this.#drives(), ...this.#nics()];
  }

  #newControllers(): readonly XmlElement[] {
    const { scsi, drives } = this.#wanted;
    for (const [index, model] of scsi) {
      const existing = this.#current?.machine.scsi.get(index);
      if (existing !== undefined && existing !== model)
        throw new AgentError("CHANGE_WAITS", `SCSI controller ${index} is ${existing}, not ${model}: ${inVsphere}`);
    }
    const needed = new Map<string, { bus: DriveBus; index: number }>();
    for (const index of scsi.keys()) needed.set(`scsi${index}`, { bus: "scsi", index });
    for (const { bus, controller } of drives) needed.set(`${bus}${controller}`, { bus, index: controller });
    return [...needed].flatMap(([name, { bus, index }]) => {
      if (this.#controllers.has(name)) return [];
      const key = this.#nextKey();
      this.#controllers.set(name, key);
      const type = bus === "scsi" ? scsiTypes[scsi.get(index) ?? "lsilogic"] : "VirtualAHCIController";
      const parts = [value("key", key), value("busNumber", index)];
      return [
        change("add", newElement("device", { "xsi:type": type }, bus === "scsi" ? [...parts, notShared] : parts)),
      ];
    });
  }

  #drives(): readonly XmlElement[] {
    const { detached, attached } = driveChanges(this.#wanted, this.#current);
    return [
      ...detached.map(([, device]) => change("remove", asDevice(device))),
      ...attached.map((drive) => change("add", this.#driveDevice(drive))),
    ];
  }

  #driveDevice({ bus, controller, unit, kind, file }: MachineDrive): XmlElement {
    const place = [
      value("controllerKey", this.#controllers.get(`${bus}${controller}`) ?? 0),
      value("unitNumber", unit),
    ];
    const key = value("key", this.#nextKey());
    if (kind === "disk") {
      const mode = newElement("diskMode", {}, ["persistent"]);
      const backing = newElement("backing", { "xsi:type": "VirtualDiskFlatVer2BackingInfo" }, [fileName(file), mode]);
      // The capacity can be 0, because the server knows the size of an existing disk.
      return newElement("device", { "xsi:type": "VirtualDisk" }, [key, backing, ...place, value("capacityInKB", 0)]);
    }
    const backing =
      file === undefined
        ? newElement("backing", { "xsi:type": "VirtualCdromRemotePassthroughBackingInfo" }, [
            newElement("deviceName"),
            newElement("exclusive", {}, ["false"]),
          ])
        : newElement("backing", { "xsi:type": "VirtualCdromIsoBackingInfo" }, [fileName(file)]);
    const parts = [key, backing, connectable(file !== undefined), ...place];
    return newElement("device", { "xsi:type": "VirtualCdrom" }, parts);
  }

  #nics(): readonly XmlElement[] {
    const unmatched = new Map(this.#current?.nics ?? []);
    const take = (fits: (card: MachineNic) => boolean) => {
      const found = [...unmatched].find(([card]) => fits(card));
      if (found !== undefined) unmatched.delete(found[0]);
      return found;
    };
    const pairs = this.#wanted.nics.map((card) => {
      return { card, found: card.mac === undefined ? undefined : take(({ mac }) => mac === card.mac) };
    });
    const changes = pairs.flatMap(({ card, found = card.mac === undefined ? take(() => true) : undefined }) => {
      const [before, device] = found ?? [];
      if (before === undefined || device === undefined) return [change("add", this.#nicDevice(card))];
      if (before.model !== card.model)
        return [change("remove", asDevice(device)), change("add", this.#nicDevice(card))];
      if (before.network === card.network) return [];
      return [change("edit", replaceChild(asDevice(device), this.#backing(card.network)))];
    });
    return [...[...unmatched.values()].map((device) => change("remove", asDevice(device))), ...changes];
  }

  #nicDevice({ model, network, mac }: MachineNic): XmlElement {
    return newElement("device", { "xsi:type": nicTypes[model] }, [
      value("key", this.#nextKey()),
      this.#backing(network),
      connectable(true),
      newElement("addressType", {}, [mac === undefined ? "generated" : "manual"]),
      mac === undefined ? undefined : newElement("macAddress", {}, [mac]),
    ]);
  }

  #nextKey(): number {
    this.#key -= 1;
    return this.#key;
  }
}

const inVsphere = "change it in vSphere, or delete the guest and create it again";

/** The two IDE controllers that every guest is created with. */
const idePair = [
  { bus: "ide", index: 0, key: 200 },
  { bus: "ide", index: 1, key: 201 },
] as const;

const notShared = newElement("sharedBus", {}, ["noSharing"]);
const fileName = (file: string | undefined) => newElement("fileName", {}, [file ?? ""]);
const value = (name: string, number: number) => newElement(name, {}, [String(number)]);

function connectable(isConnected: boolean): XmlElement {
  return newElement("connectable", {}, [
    newElement("startConnected", {}, [String(isConnected)]),
    newElement("allowGuestControl", {}, ["true"]),
    newElement("connected", {}, [String(isConnected)]),
  ]);
}

function change(operation: "add" | "edit" | "remove", device: XmlElement): XmlElement {
  const type = { "xsi:type": "VirtualDeviceConfigSpec" };
  return newElement("deviceChange", type, [newElement("operation", {}, [operation]), device]);
}

/** Renames a device element from the server, so that it can be sent back in a spec. */
const asDevice = (element: XmlElement): XmlElement => ({ ...element, name: "device" });

/** Replaces the child element of the same name in place, because element order matters. */
function replaceChild(device: XmlElement, part: XmlElement): XmlElement {
  const at = childNamed(device, part.name);
  return { ...device, children: device.children.map((node) => (node === at ? part : node)) };
}

export function datastoreOf(file: string): string {
  return /^\[([^\]]+)\]/.exec(file)?.[1] ?? "";
}
