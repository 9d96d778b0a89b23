/**
 * Helpers for having a hypervisor normalize a definition. The definition is submitted under a temporary name and UUID,
 * and the guest's identity is restored in the result. Values that the hypervisor would generate (MACs, a generation ID,
 * a bridge name) are first copied from the existing guest, so that the same XML always normalizes to the same result.
 */
import { pairChildren } from "./element-identity.ts";
import { parseXml } from "./xml-reader.ts";
import {
  attributeOf,
  childNamed,
  newElement,
  textOf,
  withAttribute,
  withChild,
  withText,
  type XmlElement,
} from "./xml-tree.ts";
import { writeXml } from "./xml-writer.ts";

export interface DefinitionIdentity {
  readonly name: string;
  readonly uuid: string;
}

/**
 * Returns `stated` with the values that libvirt would generate copied from `observed`.
 * @param before the policy XML from which `observed` was defined; it prevents a new NIC from taking the MAC of a
 * removed one
 */
export function withGeneratedValues(stated: XmlElement, observed: XmlElement, before?: XmlElement): XmlElement {
  const names = stated.name === "network" ? ["uuid", "mac", "bridge"] : ["uuid"];
  const filled = names.reduce((definition, name) => withPart(definition, observed, name), stated);
  const [genid, known] = [childNamed(stated, "genid"), childNamed(observed, "genid")];
  const named = genid !== undefined && textOf(genid) === "" && known !== undefined ? withChild(filled, known) : filled;
  const devices = childNamed(stated, "devices");
  return devices === undefined ? named : withChild(named, withMacs(devices, observed, before));
}

function withPart(stated: XmlElement, observed: XmlElement, name: string): XmlElement {
  const [own, known] = [childNamed(stated, name), childNamed(observed, name)];
  if (known === undefined) return stated;
  if (own === undefined || (name === "uuid" && textOf(own) === "")) return withChild(stated, known);
  if (name !== "bridge" || attributeOf(own, "name") !== undefined) return stated;
  return withChild(stated, withAttribute(own, "name", attributeOf(known, "name")));
}

function withMacs(devices: XmlElement, observed: XmlElement, before: XmlElement | undefined): XmlElement {
  const observedDevices = childNamed(observed, "devices");
  const earlier = before && childNamed(before, "devices");
  const nics = new Map(
    earlier === undefined
      ? []
      : pairChildren("domain/devices", earlier, observedDevices).pairs.map((pair) => [pair.wanted, pair.observed]),
  );
  const { pairs } = pairChildren("domain/devices", devices, earlier ?? observedDevices);
  const children = pairs.map(({ wanted, observed: match }) => {
    const nic = match !== undefined && earlier !== undefined ? nics.get(match) : match;
    const mac = nic && childNamed(nic, "mac");
    const own = childNamed(wanted, "mac");
    const lacksMac = wanted.name === "interface" && (own === undefined || attributeOf(own, "address") === undefined);
    return lacksMac && mac !== undefined ? withChild(wanted, mac) : wanted;
  });
  return { ...devices, children };
}

export function withTemporaryIdentity(definition: XmlElement, as: DefinitionIdentity): string {
  let root = withChild(definition, newElement("name", {}, [as.name]));
  root = withChild(root, newElement("uuid", {}, [as.uuid]));
  const bridge = childNamed(root, "bridge");
  if (root.name === "network" && bridge !== undefined)
    root = withChild(root, withAttribute(bridge, "name", bridgeOf(as)));
  const sysinfo = childNamed(root, "sysinfo");
  const system = sysinfo && childNamed(sysinfo, "system");
  if (sysinfo === undefined || system === undefined) return writeXml(root);
  // libvirt requires the sysinfo UUID to equal the guest's.
  const children = system.children.map((node) => {
    return typeof node !== "string" && attributeOf(node, "name") === "uuid" ? withText(node, as.uuid) : node;
  });
  return writeXml(withChild(root, withChild(sysinfo, { ...system, children })));
}

/** Reverses {@link withTemporaryIdentity} in the hypervisor's output, including where the name is part of a path. */
export function withOriginalIdentity(xml: string, as: DefinitionIdentity, definition: XmlElement): string {
  const parse = parseXml(xml);
  if (!parse.ok) return xml;
  const own = (part: string) => textOf(childNamed(definition, part) ?? newElement(part));
  const bridge = childNamed(definition, "bridge");
  const names: readonly (readonly [string, string])[] = [
    [as.name, own("name")],
    [as.uuid, own("uuid")],
    [bridgeOf(as), (bridge && attributeOf(bridge, "name")) ?? ""],
  ];
  return writeXml(
    renamed(parse.root, (text) => names.reduce((result, [from, to]) => result.replaceAll(from, to), text)),
  );
}

function renamed(element: XmlElement, name: (text: string) => string): XmlElement {
  const attributes = new Map([...element.attributes].map(([key, value]) => [key, name(value)]));
  const children = element.children.map((node) => (typeof node === "string" ? name(node) : renamed(node, name)));
  return { ...element, attributes, children };
}

/** Derives a temporary bridge name. Network device names are limited to 15 characters. */
function bridgeOf({ uuid }: DefinitionIdentity): string {
  return `rd${uuid.replaceAll("-", "").slice(0, 12)}`;
}
