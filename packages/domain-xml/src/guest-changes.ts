/** The elements with which commands and policy change a guest's size and devices. */
import { editDefinition } from "./definition-edit.ts";
import { domainSize } from "./definition-facts.ts";
import { newDriver } from "./disk-driver.ts";
import { sizeOfAttributeKib } from "./value-forms.ts";
import {
  attributeOf,
  childrenNamed,
  descend,
  newElement,
  withAttribute,
  withChild,
  withoutChildren,
  type XmlElement,
} from "./xml-tree.ts";

export interface WantedSize {
  readonly cpus?: number | undefined;
  readonly memoryKib?: number | undefined;
}

/** The part of a definition that gives `observed` the wanted size. */
export function sizeElements({ cpus, memoryKib }: WantedSize, observed: XmlElement): readonly XmlElement[] {
  const memory = (kib: number) => [
    ...["memory", "currentMemory"].map((name) => newElement(name, { unit: "KiB" }, [String(kib)])),
    ...cellElements(kib, observed),
  ];
  return [
    ...(memoryKib === undefined ? [] : memory(memoryKib)),
    ...(cpus === undefined ? [] : [vcpuElement(cpus, domainSize(observed).vcpusMaximum)]),
  ];
}

export function withSize(domain: XmlElement, size: WantedSize): XmlElement {
  const wanted = newElement("domain", {}, sizeElements(size, domain));
  return editDefinition({ from: undefined, to: wanted, onto: domain, stated: wanted }, "stated").definition;
}

/** Names the part of a definition that would contradict the size, and that only an operator can adapt. */
export function sizeConflict(domain: XmlElement, { cpus, memoryKib }: WantedSize): string | undefined {
  const cells = childrenNamed(descend(domain, "cpu", "numa") ?? domain, "cell");
  const raisesMaximum = (cpus ?? 0) > domainSize(domain).vcpusMaximum;
  if (cells.length > 1 && (raisesMaximum || memoryKib !== undefined)) return "several NUMA cells";
  if (raisesMaximum && descend(domain, "cpu", "topology")) return "a CPU topology";
  return cpus !== undefined && descend(domain, "vcpus") ? "a list of its virtual CPUs" : undefined;
}

/** With memory hot-plug, memory is the NUMA cell plus any persistent DIMMs, and `maxMemory` is only ever raised. */
function cellElements(memoryKib: number, observed: XmlElement): readonly XmlElement[] {
  const numa = descend(observed, "cpu", "numa");
  const [cell, ...others] = numa === undefined ? [] : childrenNamed(numa, "cell");
  const size = cell === undefined ? undefined : sizeOfAttributeKib("memory", cell);
  const now = domainSize(observed);
  if (cell === undefined || size === undefined || others.length > 0) return [];
  const own = memoryKib - (now.memoryKib - size);
  if (own <= 0) return [];
  const named = newElement("cell", { id: attributeOf(cell, "id"), memory: String(own), unit: "KiB" });
  const cpu = newElement("cpu", {}, [newElement("numa", {}, [named])]);
  if (memoryKib <= now.memoryMaximumKib) return [cpu];
  return [cpu, newElement("maxMemory", { unit: "KiB" }, [String(memoryKib)])];
}

/** Sets the current vCPU count. The maximum is raised if necessary, and never lowered. */
function vcpuElement(cpus: number, maximum: number): XmlElement {
  if (cpus >= maximum) return newElement("vcpu", {}, [String(cpus)]);
  return newElement("vcpu", { current: String(cpus) }, [String(maximum)]);
}

/** @param serial appears in the guest as /dev/disk/by-id/virtio-SERIAL, cut to 20 characters */
export function diskDevice(target: string, file: string, format: string, serial?: string): XmlElement {
  return newElement("disk", { type: "file", device: "disk" }, [
    newDriver(format),
    newElement("source", { file }),
    newElement("target", { dev: target, bus: "virtio" }),
    serial === undefined ? undefined : newElement("serial", {}, [serial]),
  ]);
}

export function driveDevice(target: string): XmlElement {
  return newElement("disk", { type: "file", device: "cdrom" }, [
    newElement("driver", { name: "qemu", type: "raw" }),
    newElement("target", { dev: target, bus: "sata" }),
    newElement("readonly"),
  ]);
}

/** Without a file, the drive is empty. */
export function withMedium(drive: XmlElement, file: string | undefined): XmlElement {
  const empty = ["source", "backingStore"].reduce(withoutChildren, withAttribute(drive, "type", "file"));
  return file === undefined ? empty : withChild(empty, newElement("source", { file }));
}

export function nicDevice(type: "bridge" | "network", name: string, mac: string, vlan?: number): XmlElement {
  return newElement("interface", { type }, [
    newElement("mac", { address: mac }),
    newElement("source", { [type]: name }),
    vlan === undefined ? undefined : newElement("vlan", {}, [newElement("tag", { id: String(vlan) })]),
    newElement("model", { type: "virtio" }),
  ]);
}

/** libvirt chooses the model that suits the guest's architecture. */
export function tpmDevice(): XmlElement {
  return newElement("tpm", {}, [newElement("backend", { type: "emulator", version: "2.0" })]);
}
