/** What a guest's process takes from its host beyond disks, networks and the machine. */
import { dirname } from "node:path";
import {
  attributeOf,
  childNamed,
  childrenNamed,
  createdFiles,
  descend,
  domainSize,
  elementsOf,
  listeningPorts,
  sizeOfAttributeKib,
  textOf,
  type XmlElement,
} from "@berth/domain-xml";
import type { Requirement } from "../host-fit.ts";
import { childAttribute } from "./migration/running-disks.ts";
import { pathRequirement } from "./requirements.ts";

/** libvirt creates these directories for each run. */
const ownDirectory = /^(?:\/var\/lib|\/var\/run|\/run)\/libvirt\/qemu\/(?:channel\/|domain-)/;

export function processRequirements(domain: XmlElement): Requirement[] {
  const within = (...path: string[]) => [descend(domain, ...path) ?? []].flat().flatMap(elementsOf);
  const pinned = (to: "cpu" | "node", elements: readonly XmlElement[]): Requirement[] =>
    elements.flatMap((each) => attributeOf(each, `${to}set`) ?? []).map((list) => ({ kind: "pinning", to, list }));
  return [
    ...within("devices").flatMap((device) => [...listenRequirements(device), ...fileRequirements(device)]),
    ...within("devices")
      .flatMap((device) => childAttribute(device, "filterref", "filter") ?? [])
      .map((name): Requirement => ({ kind: "network-filter", name })),
    ...pinned("cpu", [...childrenNamed(domain, "vcpu"), ...within("cputune")]),
    ...pinned("node", within("numatune")),
    ...hugePages(domain),
    ...within("os", "acpi").flatMap((table) => pathRequirement("ACPI table", textOf(table))),
    ...childrenNamed(domain, "sysinfo")
      .flatMap(elementsOf)
      .flatMap((entry) => pathRequirement("firmware entry", attributeOf(entry, "file"))),
  ];
}

function listenRequirements(device: XmlElement): Requirement[] {
  const ports = listeningPorts(device);
  const network = childAttribute(device, "listen", "network");
  const address = childAttribute(device, "listen", "address") ?? attributeOf(device, "listen") ?? ports[0]?.address;
  const needed = ports.map((port): Requirement => ({ kind: "port", ...port }));
  if (network !== undefined) return [...needed, { kind: "network", name: network }];
  return address ? [...needed, { kind: "address", address }] : needed;
}

function fileRequirements(device: XmlElement): Requirement[] {
  const [type, source, backend] = [
    attributeOf(device, "type"),
    childNamed(device, "source"),
    childNamed(device, "backend"),
  ];
  const path = source && attributeOf(source, "path");
  const connects =
    type === "unix" &&
    source &&
    attributeOf(source, "mode") === "connect" &&
    childAttribute(source, "reconnect", "enabled") !== "yes";
  const opened = [
    type === "dev" || connects ? path : undefined,
    device.name === "input" ? source && (attributeOf(source, "evdev") ?? attributeOf(source, "dev")) : undefined,
    device.name === "vsock" ? "/dev/vhost-vsock" : undefined,
    childAttribute(device, "rom", "file"),
    childAttribute(device, "script", "path"),
    childAttribute(device, "binary", "path"),
    ...(backend
      ? [
          textOf(backend),
          childAttribute(backend, "device", "path"),
          attributeOf(backend, "tap"),
          attributeOf(backend, "vhost"),
        ]
      : []),
  ];
  const created = createdFiles(device).filter((file) => !ownDirectory.test(file));
  return [
    ...opened.flatMap((file) => pathRequirement(`the ${device.name} device's file`, file)),
    ...created.flatMap((file) => pathRequirement("directory", dirname(file), { use: { as: "directory" } })),
    ...(type === "pipe" && path ? [{ kind: "path", what: "pipe", path, unless: `${path}.in` } as const] : []),
  ];
}

function hugePages(domain: XmlElement): Requirement[] {
  const pages = descend(domain, "memoryBacking", "hugepages");
  if (pages === undefined || elementsOf(pages).some(({ attributes }) => attributes.has("nodeset"))) return [];
  const page = childNamed(pages, "page");
  return [
    { kind: "huge-pages", pageKib: page && sizeOfAttributeKib("size", page), memoryKib: domainSize(domain).memoryKib },
  ];
}
