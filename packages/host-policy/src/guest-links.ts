/** The bridges and virtual networks to which a guest is connected. */
import { attributeOf, childNamed, descend, parseXml, type XmlElement } from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";

export interface GuestLink {
  readonly kind: "bridge" | "network";
  readonly name: string;
  readonly vlan: string | undefined;
}

/**
 * Returns one entry for each interface, beginning with the one that gets the static addresses. An entry is undefined
 * if another driver, such as that of Open vSwitch, connects the interface.
 */
export function linksOf(network: string | undefined, devices: readonly XmlElement[]): (GuestLink | undefined)[] {
  const nics = devices.filter(({ name }) => name === "interface").map(linkOf);
  return network === undefined ? nics : [{ kind: "network", name: network, vlan: undefined }, ...nics];
}

function linkOf(nic: XmlElement): GuestLink | undefined {
  const kind = attributeOf(nic, "type");
  if (kind !== "bridge" && kind !== "network") return undefined;
  const name = childNamed(nic, "source")?.attributes.get(kind);
  if (name === undefined || childNamed(nic, "virtualport") !== undefined) return undefined;
  return { kind, name, vlan: descend(nic, "vlan", "tag")?.attributes.get("id") };
}

/** Returns the link that has the static addresses of a guest without `env_spec`. */
export function firstLink(promise: GuestPromise): GuestLink | undefined {
  const nics = promise.devices?.filter((xml) => xml.startsWith("<interface")).map((xml) => parseXml(xml)) ?? [];
  const devices = nics.flatMap((parse) => (parse.ok ? [parse.root] : []));
  return linksOf(promise.interface?.network, devices)[0];
}
