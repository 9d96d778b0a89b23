import { networkInterfaces } from "node:os";
import { attributeOf, childrenNamed, descend, parseXml, type XmlElement } from "@berth/domain-xml";
import { probeHypervisors } from "@berth/host-policy/host-facts/hypervisor-probe";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import type { Link, LinkFacts } from "./inspection-calls.ts";

/** The first major version of libvirt that tags traffic on an ordinary Linux bridge. */
const linuxBridgeVlansSince = 11;

export interface LinkHost {
  networkXml(name: string): Promise<string | undefined>;
  libvirtVersion(): Promise<string | undefined>;
  /** Undefined if the host has no such Linux bridge. */
  bridge(name: string): { readonly filtersVlans: boolean; readonly addresses: readonly string[] } | undefined;
}

export function thisLinkHost(config: BerthConfig, networkXml: LinkHost["networkXml"]): LinkHost {
  return {
    networkXml,
    libvirtVersion: async () => (await probeHypervisors(config)).libvirtVersion,
    bridge(name) {
      const read = (file: string) => readOrUndefined(`/sys/class/net/${name}/bridge/${file}`)?.trim();
      if (name.includes("/") || read("bridge_id") === undefined) return undefined;
      const addresses = networkInterfaces()[name]?.flatMap(({ cidr }) => cidr ?? []) ?? [];
      return { filtersVlans: read("vlan_filtering") === "1", addresses };
    },
  };
}

/** Returns undefined if the host lacks the link. */
export async function readLinkFacts({ kind, name }: Link, host: LinkHost): Promise<LinkFacts | undefined> {
  if (kind === "bridge") return bridgeFacts(name, host);
  const parse = parseXml((await host.networkXml(name)) ?? "");
  if (!parse.ok) return undefined;
  const network = parse.root;
  const mode = descend(network, "forward")?.attributes.get("mode");
  const bridge = mode === "bridge" ? descend(network, "bridge")?.attributes.get("name") : undefined;
  const ips = childrenNamed(network, "ip");
  const facts = (bridge === undefined ? undefined : await bridgeFacts(bridge, host)) ?? {
    vlans: "unsupported",
    addresses: ips.map((ip) => `${attributeOf(ip, "address")}/${prefixOf(ip)}`),
    dhcp: ips.flatMap((ip) => childrenNamed(ip, "dhcp")).flatMap(dhcpRanges),
  };
  const isSwitched = mode === "hostdev" || mode === "passthrough" || usesOpenVswitch(network);
  return isSwitched ? { ...facts, vlans: "tagged" } : facts;
}

async function bridgeFacts(name: string, host: LinkHost): Promise<LinkFacts | undefined> {
  const bridge = host.bridge(name);
  if (bridge === undefined) return undefined;
  const canTag = Number.parseInt((await host.libvirtVersion()) ?? "0", 10) >= linuxBridgeVlansSince;
  const vlans = !canTag ? "unsupported" : bridge.filtersVlans ? "tagged" : "unfiltered";
  return { vlans, addresses: bridge.addresses, dhcp: [] };
}

function usesOpenVswitch(network: XmlElement): boolean {
  const defaults = childrenNamed(network, "portgroup").filter((group) => attributeOf(group, "default") === "yes");
  return [network, ...defaults].some((each) => descend(each, "virtualport")?.attributes.get("type") === "openvswitch");
}

/** Without a prefix or a netmask, libvirt takes 64 for IPv6, and for IPv4 the prefix of the address's class. */
function prefixOf(ip: XmlElement): number {
  const [address = "", netmask, prefix] = ["address", "netmask", "prefix"].map((name) => attributeOf(ip, name));
  if (prefix !== undefined) return Number(prefix);
  if (netmask !== undefined)
    return netmask.split(".").reduce((bits, octet) => bits + Math.clz32(~(Number(octet) << 24)), 0);
  const first = Number.parseInt(address, 10);
  return address.includes(":") ? 64 : first < 128 ? 8 : first < 192 ? 16 : 24;
}

function dhcpRanges(dhcp: XmlElement): LinkFacts["dhcp"] {
  const range = (element: XmlElement, first: string, last: string) => ({
    start: attributeOf(element, first) ?? "",
    end: attributeOf(element, last) ?? "",
  });
  return [
    ...childrenNamed(dhcp, "range").map((each) => range(each, "start", "end")),
    ...childrenNamed(dhcp, "host").map((each) => range(each, "ip", "ip")),
  ];
}
