import { newElement, type XmlElement } from "../xml-tree.ts";
import { driveName, type Machine, type MachineDrive, type MachineNic } from "./machine.ts";

export function machineElement(machine: Machine): XmlElement {
  const memory = String(machine.memoryMib * 1024);
  return newElement("domain", { type: "vmware" }, [
    newElement("name", {}, [machine.name]),
    machine.uuid === undefined ? undefined : newElement("uuid", {}, [machine.uuid]),
    machine.notes === "" ? undefined : newElement("description", {}, [machine.notes]),
    newElement("memory", { unit: "KiB" }, [memory]),
    newElement("currentMemory", { unit: "KiB" }, [memory]),
    newElement("vcpu", {}, [String(machine.vcpus)]),
    newElement("os", { firmware: machine.firmware === "efi" ? "efi" : undefined }, [
      newElement("type", { arch: machine.is64Bit ? "x86_64" : "i686" }, ["hvm"]),
    ]),
    newElement("devices", {}, [
      ...machine.drives.map(driveElement),
      ...[...machine.scsi].map(([index, model]) =>
        newElement("controller", { type: "scsi", index: String(index), model }),
      ),
      ...machine.nics.map(nicElement),
    ]),
  ]);
}

function driveElement(drive: MachineDrive): XmlElement {
  return newElement("disk", { type: "file", device: drive.kind }, [
    drive.file === undefined ? undefined : newElement("source", { file: drive.file }),
    newElement("target", { dev: driveName(drive), bus: drive.bus }),
  ]);
}

function nicElement({ mac, network, model }: MachineNic): XmlElement {
  return newElement("interface", { type: "bridge" }, [
    mac === undefined ? undefined : newElement("mac", { address: mac }),
    newElement("source", { bridge: network }),
    newElement("model", { type: model }),
  ]);
}
