import type { StaticAddresses } from "@berth/model";
import { addressInRange, ipv4Bits, ipv6Bits } from "../functions/network-functions.ts";

/** Says why a guest would be unreachable with these settings. */
export function addressProblem({ addresses, gateways, dns }: StaticAddresses): string | undefined {
  if (addresses.length === 0) return "a gateway or DNS server needs a static address";
  const invalid = [...gateways, ...dns].find((each) => addressBits(each) === undefined);
  if (invalid !== undefined) return `"${invalid}" is not an IP address`;
  if (new Set(gateways.map((each) => each.includes(":"))).size < gateways.length)
    return "there can be only one gateway for IPv4 and one for IPv6";
  return [...addresses.map(hostProblem), ...gateways.map((each) => gatewayProblem(each, addresses))].find(Boolean);
}

function hostProblem(text: string): string | undefined {
  const [, address = "", length] = /^(.*)\/([1-9]\d*)$/.exec(text) ?? [];
  const bits = addressBits(address);
  if (bits === undefined || Number(length) > bits.length)
    return `"${text}" is not an address with a prefix length, such as 192.0.2.10/24`;
  // Both addresses of a /31 are usable (RFC 3021).
  const isReserved = bits.length === 32 && /^(?:00+|11+)$/.test(bits.slice(Number(length)));
  return isReserved ? `${text} is the network or broadcast address of its subnet` : undefined;
}

function gatewayProblem(gateway: string, addresses: readonly string[]): string | undefined {
  if (addresses.some((each) => addressBits(each.replace(/\/.*/, "")) === addressBits(gateway)))
    return `the gateway ${gateway} is the guest's own address`;
  const subnets = addresses.flatMap((each) => (each.includes(":") ? [each, "fe80::/10"] : each));
  if (subnets.some((subnet) => isInSubnet(gateway, subnet))) return undefined;
  // An address without a subnet, as hosting providers assign them, reaches its gateway by an on-link route.
  if (addresses.some((each) => (gateway.includes(":") ? /:.*\/128$/ : /^[^:]*\/32$/).test(each))) return undefined;
  return `the gateway ${gateway} is outside ${addresses.join(" and ")}`;
}

/** Returns the address as zeros and ones. Rejects an IPv4 octet with a leading zero, which some programs read as octal. */
export function addressBits(address: string): string | undefined {
  if (address.includes(":")) return ipv6Bits(address);
  return /\b0\d/.test(address) ? undefined : ipv4Bits(address);
}

export function isInSubnet(address: string, subnet: string): boolean {
  return addressInRange(subnet, address);
}
