/** Reads the hardware from an OVF descriptor (DMTF DSP0243). The prefixes of its names differ between exporters. */
import { elementsOf, parseXml, textOf, type XmlElement } from "@berth/domain-xml";
import { harmless, ovaProblem } from "./ova-problem.ts";

export interface OvfMachine {
  readonly cpus: number;
  readonly memoryMib: number;
  readonly isUefi: boolean;
  /** `file` is a name in the archive. `usedBytes` is 0 if the descriptor does not state it. */
  readonly disks: readonly { readonly file: string; readonly usedBytes: number }[];
  readonly nics: readonly { readonly mac: string | undefined; readonly network: string }[];
}

/** The values of `ResourceType` in CIM_ResourceAllocationSettingData. */
const resourceTypes = { cpu: "3", memory: "4", nic: "10", disk: "17" } as const;
const unitExponents: Readonly<Record<string, number>> = { byte: 0, kilobytes: 10, megabytes: 20, gigabytes: 30 };

const localName = (name: string) => name.slice(name.indexOf(":") + 1);

function below(parent: XmlElement, ...names: readonly string[]): XmlElement[] {
  const named = (elements: XmlElement[], name: string) =>
    elements.flatMap(elementsOf).filter((each) => localName(each.name) === name);
  return names.reduce(named, [parent]);
}

function attribute(element: XmlElement | undefined, name: string): string | undefined {
  return [...(element?.attributes ?? [])].find(([each]) => localName(each) === name)?.[1];
}

function field(item: XmlElement | undefined, name: string): string | undefined {
  return (item && below(item, name).map(textOf)[0]) || undefined;
}

/** @param path that of the OVA, for messages @throws AgentError */
export function parseOvf(path: string, text: string): OvfMachine {
  const parse = parseXml(text);
  if (!parse.ok) {
    const { line, message } = parse.problem;
    throw ovaProblem(path, `has a descriptor that is damaged in line ${line} (${harmless(message)})`);
  }
  const [system, other] = below(parse.root, "VirtualSystem");
  const [hardware] = system && !other ? below(system, "VirtualHardwareSection") : [];
  if (hardware === undefined) throw ovaProblem(path, "does not describe exactly one guest", "export each guest alone");
  // An appliance may offer several sizes, and state the range of a quantity in further items.
  const sizes = below(parse.root, "DeploymentOptionSection", "Configuration");
  const size = attribute(sizes.find((each) => attribute(each, "default") === "true") ?? sizes[0], "id") ?? "";
  const items = elementsOf(hardware).filter(
    (item) =>
      (attribute(item, "configuration")?.split(" ").includes(size) ?? true) &&
      (attribute(item, "bound") ?? "normal") === "normal",
  );
  const itemsOf = (type: string) => items.filter((item) => field(item, "ResourceType") === type);
  const [cpu, memory] = [itemsOf(resourceTypes.cpu).at(-1), itemsOf(resourceTypes.memory).at(-1)];
  const unit = (field(memory, "AllocationUnits") ?? "megabytes").toLowerCase().replaceAll(" ", "");
  const exponent = Number(/^byte\*2\^(\d+)$/.exec(unit)?.[1] ?? unitExponents[unit]);
  return {
    cpus: Number(field(cpu, "VirtualQuantity") ?? 1),
    memoryMib: Math.ceil(Number(field(memory, "VirtualQuantity")) * 2 ** (exponent - 20)),
    isUefi: below(hardware, "Config").some(
      (each) => attribute(each, "key") === "firmware" && attribute(each, "value") === "efi",
    ),
    disks: itemsOf(resourceTypes.disk).map((item) => diskOf(path, parse.root, field(item, "HostResource") ?? "")),
    nics: itemsOf(resourceTypes.nic).map((item) => ({
      mac: [field(item, "Address")].map((mac) => mac && harmless(mac))[0],
      network: harmless(field(item, "Connection") ?? ""),
    })),
  };
}

function diskOf(path: string, envelope: XmlElement, resource: string): OvfMachine["disks"][number] {
  const id = resource.replace(/^(?:ovf:)?\/disk\//, "");
  const disk = below(envelope, "DiskSection", "Disk").find((each) => attribute(each, "diskId") === id);
  const fileId = attribute(disk, "fileRef") ?? "";
  const reference = below(envelope, "References", "File").find((each) => attribute(each, "id") === fileId);
  const file = attribute(reference, "href");
  if (file === undefined) throw ovaProblem(path, `names no file for its disk ${harmless(resource)}`);
  if ((attribute(reference, "compression") ?? "identity") !== "identity" || attribute(reference, "chunkSize"))
    throw ovaProblem(path, `has ${harmless(file)} compressed or split`, "export it without --compress and --chunkSize");
  if (attribute(disk, "parentRef") !== undefined) throw ovaProblem(path, `has only the changes to ${harmless(file)}`);
  return { file, usedBytes: Math.max(0, Number(attribute(disk, "populatedSize")) || 0) };
}
