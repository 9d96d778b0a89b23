import { networkInterfaces } from "node:os";

/**
 * Returns this host's IP addresses, except loopback and IPv6 link-local addresses (each guest adds one of the latter).
 */
export function ownIpAddresses(): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.flatMap(({ address }) => (/^(?:127\.|::1$|fe80:)/.test(address) ? [] : address)).sort();
}
