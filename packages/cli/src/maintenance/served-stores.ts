import { lookup } from "node:dns/promises";
import { isIP, SocketAddress } from "node:net";
import { networkInterfaces } from "node:os";
import { serversOfStore } from "@berth/storage";

/** Returns a warning for each store that this host serves or may serve, judging by the addresses in its name. */
export async function servedStoreWarnings(
  host: string,
  stores: readonly string[],
  own = ownAddresses(),
): Promise<readonly string[]> {
  const warnings = [...new Set(stores)].map(async (store) => {
    const servers = await Promise.all(serversOfStore(store).map((server) => isThisHost(server, own)));
    if (!servers.includes(true))
      return servers.includes(undefined) ? `${host} may serve the ${store}: a server's name does not resolve here` : [];
    return servers.every(Boolean)
      ? `${host} is the only known server of the ${store}: guests on all hosts lose those disks while it is down`
      : `${host} is one of ${servers.length} servers of the ${store}: check that the others work without it`;
  });
  return (await Promise.all(warnings)).flat();
}

function ownAddresses(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ address }) => address));
}

async function isThisHost(server: string, own: readonly string[]): Promise<boolean | undefined> {
  const isLoopback = (address: string) => /^(?:127\.|::1$|localhost$)/.test(address);
  // Each host that names such a server has its own.
  if (isLoopback(server)) return false;
  if (isIP(server) === 6) return own.includes(new SocketAddress({ address: server, family: "ipv6" }).address);
  const found = await lookup(server, { all: true }).catch(() => undefined);
  // Debian resolves a host's own name to 127.0.1.1.
  return found?.some(({ address }) => isLoopback(address) || own.includes(address));
}
