/**
 * Policy often states no UUID or MAC address. libvirt would generate random ones on each host, so a guest would become
 * a different machine whenever it changed hosts. They are therefore derived from the guest's name before it is first
 * defined.
 */
import { guestMac, guestUuid, uuidElement } from "./uuid.ts";
import { attributeOf, childNamed, newElement, withChild, type XmlElement } from "./xml-tree.ts";

/** Adds a UUID, and a MAC address to each interface, unless policy states them. */
export function withGuestIdentity(domain: XmlElement, name: string, identitySeed: string): XmlElement {
  const uuid = newElement("uuid", {}, [guestUuid(name, identitySeed)]);
  const named = uuidElement(domain) === undefined ? withChild(domain, uuid) : domain;
  const devices = childNamed(named, "devices");
  if (devices === undefined) return named;
  const taken = new Set(devices.children.flatMap((node) => (typeof node === "string" ? [] : (macOf(node) ?? []))));
  let index = -1;
  const children = devices.children.map((node) => {
    if (typeof node === "string" || node.name !== "interface") return node;
    index += 1;
    if (macOf(node) !== undefined) return node;
    // Skip addresses in use: when a NIC is removed from policy, later NICs keep their MAC addresses.
    while (taken.has(guestMac(name, index, identitySeed))) index += 1;
    return withChild(node, newElement("mac", { address: guestMac(name, index, identitySeed) }));
  });
  return withChild(named, { ...devices, children });
}

function macOf(device: XmlElement): string | undefined {
  const mac = childNamed(device, "mac");
  return mac && attributeOf(mac, "address")?.toLowerCase();
}

/** Renames each domain in the text, such as the two in a snapshot, and leaves everything else as it is written. */
export function withDomainName(xml: string, name: string): string {
  const escaped = name.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
  return xml.replace(/(<(?:domain|inactiveDomain)[\s>][\s\S]*?<name>)[^<]*/g, (_, before) => before + escaped);
}
