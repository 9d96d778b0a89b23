/**
 * Policy often states no UUID or MAC address. libvirt would generate random ones on each host, so a guest would become
 * a different machine whenever it changed hosts. They are therefore derived from the guest's id or name before it is first
 * defined.
 */
import { seedDirectory } from "./cloud-seed.ts";
import { derivedIdentity, guestMac, type Identified, uuidElement } from "./uuid.ts";
import { attributeOf, childNamed, newElement, withChild, type XmlElement } from "./xml-tree.ts";

/** Adds a UUID, and a MAC address to each interface, unless policy states them. */
export function withGuestIdentity(domain: XmlElement, guest: Identified, identitySeed: string): XmlElement {
  const { uuid: derived, name } = derivedIdentity(guest, identitySeed);
  const uuid = newElement("uuid", {}, [derived]);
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

/**
 * Renames each domain in the text, such as the two in a snapshot, and leaves everything else as it is written. The
 * cloud-init seed is renamed too, because the next guest of the old name would overwrite it.
 */
export function withDomainName(xml: string, name: string): string {
  const escaped = name.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
  const seed = `${seedDirectory}/${escaped.replaceAll("'", "&apos;").replaceAll('"', "&quot;")}.iso`;
  return xml
    .replace(/(<(?:domain|inactiveDomain)[\s>][\s\S]*?<name>)[^<]*/g, (_, before) => before + escaped)
    .replace(new RegExp(`(?<=\\bfile=["'])${seedDirectory}/[^/]+?\\.iso(?=["'])`, "g"), () => seed);
}
