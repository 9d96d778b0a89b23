import { lookup } from "node:dns/promises";
import type { Endpoint } from "./lease-channel.ts";

const addressPattern = /^(?:\/ip6zone\/([^/]+))?\/(ip[46]|dns[46]?)\/([^/]+)\/tcp\/(\d+)$/;

/** UDP uses the host and port of the peer network address. Empty for port 0 or a name that does not resolve. */
export async function endpointsOf(address: string): Promise<readonly Endpoint[]> {
  const [, zone, protocol = "", name = "", digits] = addressPattern.exec(address) ?? [];
  const port = Number(digits ?? 0);
  if (port === 0) return [];
  if (protocol.startsWith("ip")) return [{ ip: zone === undefined ? name : `${name}%${zone}`, port }];
  const found = await lookup(name, { all: true, family: Number(protocol.slice(3)) }).catch(() => []);
  return found.map(({ address: ip }) => ({ ip, port }));
}
