/** The list entries of a network that libvirt can change live, and its rules for them (`network_conf.c` of 9.0). */
import { outlineOf } from "./element-outline.ts";
import { normalAddress } from "./ip-address.ts";
import { attributeOf, childrenNamed, elementsOf, newElement, withAttribute, type XmlElement } from "./xml-tree.ts";

/** The path of each list's entries below `<network>`. Sections are named as in virsh. */
const sectionPaths = {
  "ip-dhcp-host": ["ip", "dhcp", "host"],
  "ip-dhcp-range": ["ip", "dhcp", "range"],
  "dns-host": ["dns", "host"],
  "dns-txt": ["dns", "txt"],
  "dns-srv": ["dns", "srv"],
  portgroup: ["portgroup"],
  "forward-interface": ["forward", "interface"],
} as const;

export type NetworkSection = keyof typeof sectionPaths;

export interface NetworkEntry {
  readonly section: NetworkSection;
  /** The child of `<network>` that is or contains the entry. */
  readonly parent: XmlElement;
  readonly element: XmlElement;
}

export function networkEntries(network: XmlElement): readonly NetworkEntry[] {
  return (Object.keys(sectionPaths) as NetworkSection[]).flatMap((section) => {
    const [first, ...rest] = sectionPaths[section];
    const below = (parent: XmlElement) =>
      rest.reduce((found, name) => found.flatMap((each) => childrenNamed(each, name)), [parent]);
    return childrenNamed(network, first).flatMap((parent) =>
      below(parent).map((element) => ({ section, parent, element })),
    );
  });
}

/** Returns the entry that `element` would be in a network. @param parentIndex which `<ip>` has a DHCP entry */
export function entryFor(
  network: XmlElement,
  section: NetworkSection,
  element: XmlElement,
  parentIndex = 0,
): NetworkEntry {
  const [name] = sectionPaths[section];
  return { section, parent: childrenNamed(network, name)[parentIndex] ?? newElement(name), element };
}

/** Also removes what only repeats or contains the entries. */
export function withoutEntries(network: XmlElement, entries: readonly NetworkEntry[]): XmlElement {
  const removed = new Set(entries.map(({ element }) => element));
  const strip = (element: XmlElement): XmlElement[] => {
    const children = elementsOf(element);
    if (removed.has(element)) return [];
    const kept = children.flatMap(strip);
    if (["dns", "dhcp"].includes(element.name) && kept.length + element.attributes.size === 0) return [];
    const rest = children.length === 0 ? element : { ...element, children: kept };
    return [element.name === "forward" && kept.length < children.length ? withAttribute(rest, "dev", undefined) : rest];
  };
  return strip(network)[0] ?? network;
}

export function withEntry(
  network: XmlElement,
  section: NetworkSection,
  entry: XmlElement,
  parentIndex = 0,
): XmlElement {
  const add = (element: XmlElement, [name, ...rest]: readonly string[], index = 0): XmlElement => {
    if (name === undefined) return { ...element, children: [...element.children, entry] };
    const child = childrenNamed(element, name)[index];
    if (child === undefined) return { ...element, children: [...element.children, add(newElement(name), rest)] };
    return { ...element, children: element.children.map((node) => (node === child ? add(child, rest) : node)) };
  };
  return add(network, sectionPaths[section].slice(0, -1), parentIndex);
}

/** Equal entries of one network have equal keys. */
export function entryKey({ section, parent, element }: NetworkEntry): string {
  return `${section} ${addressOf(parent, "address")} ${outlineOf(withAttribute(element, "connections", undefined))}`;
}

export function isDhcpEntry({ parent }: NetworkEntry): boolean {
  return parent.name === "ip";
}

export function isIpv6(ip: XmlElement): boolean {
  return attributeOf(ip, "address")?.includes(":") === true;
}

/** Whether a network routes its guests' traffic, as opposed to giving each guest one of its interfaces. */
export function isRouted(forward: XmlElement): boolean {
  return ["nat", "route"].includes(attributeOf(forward, "mode") ?? "nat");
}

/** Whether libvirt refuses to add `entry` while it has `other`. A definition may still have both. */
export function isExcludedBy(entry: NetworkEntry, other: NetworkEntry): boolean {
  if (isDhcpEntry(entry) && isDhcpEntry(other) && !isSameIp(entry.parent, other.parent))
    return isIpv6(entry.parent) === isIpv6(other.parent);
  if (entry.section !== other.section) return false;
  const share = (name: string) => shares(name, entry.element, other.element);
  switch (entry.section) {
    case "ip-dhcp-host":
      return ["mac", "name", "ip"].some(share);
    case "portgroup":
      return share("name") || [entry, other].every(({ element }) => attributeOf(element, "default") === "yes");
    case "forward-interface":
      return share("dev") || isRouted(entry.parent);
    default:
      return selects(entry, other);
  }
}

/** Whether libvirt replaces `other` if it is asked to modify `entry`. Entries of other lists cannot be modified. */
export function isModificationOf(entry: NetworkEntry, other: NetworkEntry): boolean {
  if (entry.section === "portgroup") return selects(entry, other);
  return entry.section === "ip-dhcp-host" && isSameIp(entry.parent, other.parent) && isExcludedBy(entry, other);
}

/** Returns the entry that libvirt deletes when it is given `selectorOf(entry)`, or undefined if it refuses. */
export function deletedFor(entry: NetworkEntry, entries: readonly NetworkEntry[]): NetworkEntry | undefined {
  const [first, second] = entries.filter((other) => selects(entry, other));
  return second !== undefined && ["dns-host", "dns-srv"].includes(entry.section) ? undefined : first;
}

/** A DNS host is selected by its address alone, because its names would also select the other hosts that have them. */
export function selectorOf({ section, element }: NetworkEntry): XmlElement {
  return section === "dns-host" ? { ...element, children: [] } : element;
}

const selectingAttributes: Readonly<Record<NetworkSection, readonly string[]>> = {
  "ip-dhcp-host": ["mac", "name", "ip"],
  "ip-dhcp-range": ["start", "end"],
  "dns-host": ["ip"],
  "dns-txt": ["name"],
  "dns-srv": ["service", "protocol", "domain", "target"],
  portgroup: ["name"],
  "forward-interface": ["dev"],
};

/** Whether libvirt finds `other` when it looks for the entry to delete. */
export function selects({ section, parent, element }: NetworkEntry, other: NetworkEntry): boolean {
  if (section !== other.section || (parent.name === "ip" && !isSameIp(parent, other.parent))) return false;
  const isOpen = (name: string) =>
    !element.attributes.has(name) || (name === "mac" && !other.element.attributes.has(name));
  return selectingAttributes[section].every((name) => isOpen(name) || shares(name, element, other.element));
}

export function isSameIp(one: XmlElement, other: XmlElement): boolean {
  return one === other || shares("address", one, other);
}

function shares(name: string, one: XmlElement, other: XmlElement): boolean {
  const [left, right] = [attributeOf(one, name), attributeOf(other, name)];
  if (left === undefined || right === undefined) return false;
  if (left === right) return true;
  if (name === "mac") return left.toLowerCase() === right.toLowerCase();
  return left.includes(":") && addressOf(one, name) === addressOf(other, name);
}

function addressOf(element: XmlElement, name: string): string | undefined {
  const value = attributeOf(element, name);
  return normalAddress(value ?? "") ?? value;
}
