/** The original device elements are kept, because a change must send a device back with all its properties. */
import {
  childNamed,
  type DriveBus,
  descend,
  elementsOf,
  type Machine,
  type MachineDrive,
  type MachineNic,
  type NicModel,
  type ScsiModel,
  textOf,
  type XmlElement,
} from "@berth/domain-xml";
import { typeOf } from "./vsphere-faults.ts";
import { nameOf, type ObjectProperties, textAt, textIn } from "./vsphere-objects.ts";

export const machinePaths = [
  "name",
  "runtime.connectionState",
  "config.uuid",
  "config.guestId",
  "config.firmware",
  "config.annotation",
  "config.hardware.numCPU",
  "config.hardware.memoryMB",
  "config.hardware.device",
] as const;

export interface InventoryController {
  readonly bus: DriveBus;
  readonly index: number;
  readonly key: number;
}

export interface InventoryMachine {
  readonly machine: Machine;
  readonly controllers: readonly InventoryController[];
  readonly drives: ReadonlyMap<MachineDrive, XmlElement>;
  readonly nics: ReadonlyMap<MachineNic, XmlElement>;
}

export const scsiTypes: Readonly<Record<ScsiModel, string>> = {
  lsilogic: "VirtualLsiLogicController",
  lsisas1068: "VirtualLsiLogicSASController",
  buslogic: "VirtualBusLogicController",
  vmpvscsi: "ParaVirtualSCSIController",
};

export const nicTypes: Readonly<Record<NicModel, string>> = {
  vmxnet3: "VirtualVmxnet3",
  vmxnet2: "VirtualVmxnet2",
  vlance: "VirtualPCNet32",
  e1000: "VirtualE1000",
  e1000e: "VirtualE1000e",
};

const busOf: Readonly<Record<string, DriveBus>> = {
  VirtualIDEController: "ide",
  VirtualAHCIController: "sata",
  ...Object.fromEntries(Object.values(scsiTypes).map((type) => [type, "scsi" as const])),
};

/** @param networkNames names of a vCenter's distributed port groups, by key */
export function readInventory(found: ObjectProperties, networkNames: ReadonlyMap<string, string>): InventoryMachine {
  const text = (path: string) => textAt(found, path);
  const devices = elementsOf(found.properties.get("config.hardware.device") ?? emptyElement);
  const controllers = devices.flatMap((device) => {
    const bus = busOf[typeOf(device, "")];
    return bus === undefined ? [] : [{ bus, index: numberIn(device, "busNumber"), key: numberIn(device, "key") }];
  });
  const drives = new Map(devices.flatMap((device) => driveOf(device, controllers)));
  const nics = new Map(devices.flatMap((device) => nicOf(device, networkNames)));
  const machine: Machine = {
    name: nameOf(found),
    uuid: text("config.uuid").toLowerCase(),
    is64Bit: /64/.test(text("config.guestId")),
    firmware: text("config.firmware") === "efi" ? "efi" : "bios",
    notes: text("config.annotation"),
    memoryMib: Number(text("config.hardware.memoryMB")),
    vcpus: Number(text("config.hardware.numCPU")),
    scsi: new Map(devices.flatMap(scsiOf)),
    drives: [...drives.keys()],
    nics: [...nics.keys()],
  };
  return { machine, controllers, drives, nics };
}

const emptyElement: XmlElement = { name: "none", attributes: new Map(), children: [], offset: -1 };

function scsiOf(device: XmlElement): readonly (readonly [number, ScsiModel])[] {
  const type = typeOf(device, "");
  const model = (Object.keys(scsiTypes) as ScsiModel[]).find((candidate) => scsiTypes[candidate] === type);
  return model === undefined ? [] : [[numberIn(device, "busNumber"), model]];
}

function driveOf(device: XmlElement, controllers: readonly InventoryController[]) {
  const type = typeOf(device, "");
  if (type !== "VirtualDisk" && type !== "VirtualCdrom") return [];
  const controller = controllers.find(({ key }) => key === numberIn(device, "controllerKey"));
  if (controller === undefined) return [];
  const file = backingChain(device).at(-1);
  const drive: MachineDrive = {
    bus: controller.bus,
    controller: controller.index,
    unit: numberIn(device, "unitNumber"),
    kind: type === "VirtualDisk" ? "disk" : "cdrom",
    ...(file === undefined ? {} : { file }),
  };
  return [[drive, device] as const];
}

/** Newest first. For every type of backing, each snapshot adds a delta file whose `parent` is the previous file. */
export function backingChain(device: XmlElement): readonly string[] {
  const files: string[] = [];
  for (let link = childNamed(device, "backing"); link !== undefined; link = childNamed(link, "parent"))
    files.push(textIn(link, "fileName"));
  return files.filter((file) => file !== "");
}

function nicOf(device: XmlElement, networkNames: ReadonlyMap<string, string>) {
  const type = typeOf(device, "");
  const model = (Object.keys(nicTypes) as NicModel[]).find((candidate) => nicTypes[candidate] === type);
  const backing = childNamed(device, "backing");
  if (model === undefined || backing === undefined) return [];
  const [name, key] = [childNamed(backing, "deviceName"), descend(backing, "port", "portgroupKey")];
  const deviceName = name === undefined ? "" : textOf(name);
  const mac = childNamed(device, "macAddress");
  const nic: MachineNic = {
    model,
    network: key === undefined ? deviceName : (networkNames.get(textOf(key)) ?? textOf(key)),
    ...(mac === undefined ? {} : { mac: textOf(mac).toLowerCase() }),
  };
  return [[nic, device] as const];
}

function numberIn(element: XmlElement, name: string): number {
  const child = childNamed(element, name);
  return child === undefined ? 0 : Number(textOf(child));
}
