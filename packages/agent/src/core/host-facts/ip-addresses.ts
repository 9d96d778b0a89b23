import { networkInterfaces } from "node:os";

/** Omits loopback addresses, and IPv6 link-local addresses, of which each guest adds one. */
export function ownIpAddresses(): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.flatMap(({ address }) => (/^(?:127\.|::1$|fe80:)/.test(address) ? [] : address)).sort();
}
