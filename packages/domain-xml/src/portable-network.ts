import { attributeOf, childNamed, withAttribute, withChild, withoutChildren, type XmlElement } from "./xml-tree.ts";

/** In the other forward modes the bridge is the host's, and its name is the operator's choice. */
const createsBridge: ReadonlySet<string> = new Set(["nat", "route", "open"]);

/** Removes what libvirt generates on each host: the UUID, the bridge's MAC address and a bridge name `virbrN`. */
export function portableNetwork(network: XmlElement): XmlElement {
  const portable = ["uuid", "mac"].reduce(withoutChildren, network);
  const bridge = childNamed(network, "bridge");
  const mode = childNamed(network, "forward")?.attributes.get("mode") ?? "nat";
  if (bridge === undefined || !createsBridge.has(mode) || !/^virbr\d+$/.test(attributeOf(bridge, "name") ?? "")) {
    return portable;
  }
  return withChild(portable, withAttribute(bridge, "name", undefined));
}

/** Without an uplink, each host's network of this name is a separate one. */
export function hasUplink(network: XmlElement): boolean {
  const forward = childNamed(network, "forward");
  return forward !== undefined && forward.attributes.get("mode") !== "none";
}
