/** A guest controls what its agent reports and the ARP table learns, so addresses are validated and limited. */
import { BlockList, isIP, SocketAddress } from "node:net";
import { addressesMax } from "../guest-probes.ts";

export interface ReportedInterface {
  readonly mac?: string | null | undefined;
  readonly addresses: readonly { readonly address: string }[];
}

const ignored = new BlockList();
ignored.addSubnet("0.0.0.0", 8);
ignored.addSubnet("127.0.0.0", 8);
ignored.addSubnet("169.254.0.0", 16);
ignored.addSubnet("224.0.0.0", 4);
ignored.addAddress("255.255.255.255");
ignored.addSubnet("::", 127, "ipv6");
ignored.addSubnet("fe80::", 10, "ipv6");
ignored.addSubnet("ff00::", 8, "ipv6");

const examinedMax = 256;

/**
 * Prefers the interfaces in the definition. Others, such as a container bridge, are used only if those have no address,
 * because a passed-through NIC is not in the definition either.
 */
export function usableAddresses(interfaces: readonly ReportedInterface[], macs: readonly string[]): readonly string[] {
  const defined = addressesOf(interfaces.filter(({ mac }) => macs.includes(mac?.toLowerCase() ?? "")));
  return defined.length > 0 ? defined : addressesOf(interfaces);
}

/** Parses the guest agent's response to `guest-network-get-interfaces`. @throws if the response is malformed */
export function agentInterfaces(response: string | null | undefined): readonly ReportedInterface[] {
  type AgentInterface = { "hardware-address"?: unknown; "ip-addresses"?: { "ip-address": unknown }[] };
  return (JSON.parse(response ?? "") as { return: AgentInterface[] }).return.map((nic) => ({
    mac: String(nic["hardware-address"]),
    addresses: (nic["ip-addresses"] ?? []).map((entry) => ({ address: String(entry["ip-address"]) })),
  }));
}

/** @param table the contents of `/proc/net/arp`, in which a failed entry keeps its MAC address but has no flags */
export function arpAddresses(table: string, macs: readonly string[]): readonly string[] {
  const lines = table.split("\n").filter((line) => macs.some((mac) => line.includes(mac)));
  const entries = lines.map((line) => line.split(/\s+/)).filter(([, , flags]) => flags !== "0x0");
  return addressesOf([{ addresses: entries.map(([address = ""]) => ({ address })) }]);
}

function addressesOf(interfaces: readonly ReportedInterface[]): readonly string[] {
  const reported = interfaces.flatMap(({ addresses }) => addresses).slice(0, examinedMax);
  const usable = [...new Set(reported.flatMap(({ address }) => canonical(address) ?? []))];
  return usable.sort((a, b) => isIP(a) - isIP(b)).slice(0, addressesMax);
}

function canonical(address: string): string | undefined {
  // `isIP` alone accepts a zone of any length.
  if (!/^[\d.:a-f]{2,45}$/i.test(address) || isIP(address) === 0) return undefined;
  const family = isIP(address) === 4 ? "ipv4" : "ipv6";
  return ignored.check(address, family) ? undefined : new SocketAddress({ address, family }).address;
}
