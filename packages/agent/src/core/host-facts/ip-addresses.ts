import { networkInterfaces } from "node:os";

/** Without loopback and IPv6 link-local addresses, of which there is one for each guest. */
export function ownIpAddresses(): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.flatMap(({ address }) => (/^(?:127\.|::1$|fe80:)/.test(address) ? [] : address)).sort();
}
