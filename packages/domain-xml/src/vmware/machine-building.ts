import { guestMac, guestUuid } from "../uuid.ts";
import { newElement, type XmlElement } from "../xml-tree.ts";
import { memoryMibOf } from "./machine-reading.ts";
import { machineElement } from "./machine-writing.ts";

/** 1 GiB. */
const memoryKibDefault = 1 << 20;

/** The default port group of a new ESX host. */
export const portGroupDefault = "VM Network";

export interface MachineRequest {
  readonly name: string;
  readonly cpus?: number;
  readonly memoryKib?: number;
  readonly diskPath?: string;
  readonly network?: string;
  readonly identitySeed: string;
}

export function buildMachine(request: MachineRequest): XmlElement {
  const { name, cpus = 1, memoryKib = memoryKibDefault, diskPath, network, identitySeed } = request;
  const mac = guestMac(name, 0, identitySeed);
  return machineElement({
    name,
    uuid: guestUuid(name, identitySeed),
    is64Bit: true,
    firmware: "bios",
    notes: "",
    memoryMib: memoryMibOf(memoryKib),
    vcpus: cpus,
    scsi: diskPath === undefined ? new Map() : new Map([[0, "lsilogic"]]),
    drives: diskPath === undefined ? [] : [{ bus: "scsi", controller: 0, unit: 0, kind: "disk", file: diskPath }],
    nics: network === undefined ? [] : [{ model: "vmxnet3", network, mac }],
  });
}

/** Returns a partial definition with the policy's resources and interface, for comparison with an existing guest. */
export function machinePart(wanted: {
  readonly cpus?: number | undefined;
  readonly memoryKib?: number | undefined;
  readonly network?: string | undefined;
}): XmlElement {
  const { cpus, memoryKib, network } = wanted;
  const memory = memoryKib === undefined ? [] : [String(memoryMibOf(memoryKib) * 1024)];
  return newElement("domain", {}, [
    ...memory.flatMap((size) => ["memory", "currentMemory"].map((name) => newElement(name, { unit: "KiB" }, [size]))),
    cpus === undefined ? undefined : newElement("vcpu", {}, [String(cpus)]),
    network === undefined
      ? undefined
      : newElement("devices", {}, [
          newElement("interface", { type: "bridge" }, [newElement("source", { bridge: network })]),
        ]),
  ]);
}
