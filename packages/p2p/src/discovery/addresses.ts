/** In member lists and join tokens, `0.0.0.0` is replaced by the machine's own addresses, and port 0 is left out. */
import { networkInterfaces } from "node:os";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { type Multiaddr, multiaddr } from "@multiformats/multiaddr";

/** Default port for peer connections. The join listener uses the next port. */
export const defaultPort = 7946;

export const defaultListen: readonly string[] = [`/ip4/0.0.0.0/tcp/${defaultPort}`];

export interface OwnAddress {
  readonly interfaceName: string;
  readonly family: string;
  readonly address: string;
  readonly internal: boolean;
}

/**
 * Host-internal interfaces of libvirt, containers and guests. libvirt's default network has the same address on every
 * host, so peers would dial themselves. A bridge such as `br0` is how a host with bridged guests is reached, and is not
 * listed.
 */
const hostInternal = /^(virbr|vnet|docker|br-[0-9a-f]{12}$|veth|lxcbr|lxdbr|podman|cni)/;

export function reachableAddresses(listen: readonly string[], own: readonly OwnAddress[] = ownAddresses()): string[] {
  const found = listen.flatMap((address) => {
    const match = portPattern.exec(address);
    if (match === null) return [address];
    const [, version, ip, port] = match;
    if (port === "0") return [];
    if (ip !== "0.0.0.0" && ip !== "::") return [address];
    const family = version === "4" ? "IPv4" : "IPv6";
    return own
      .filter((entry) => entry.family === family && !entry.internal && !hostInternal.test(entry.interfaceName))
      .filter((entry) => !entry.address.startsWith("fe80:"))
      .map((entry) => `/ip${version}/${entry.address}/tcp/${port}`);
  });
  return [...new Set(found)];
}

export function withoutHostInternal(
  addresses: readonly string[],
  own: readonly OwnAddress[] = ownAddresses(),
): string[] {
  const internal = own.filter(({ interfaceName }) => hostInternal.test(interfaceName)).map(({ address }) => address);
  return addresses.filter((address) => !internal.includes(portPattern.exec(address)?.[2] ?? ""));
}

export function hostOf(address: Multiaddr): string {
  return address.getComponents().find(({ name }) => name !== "ip6zone")?.value ?? "";
}

export function dialedAddress(address: Multiaddr): string {
  return address.toString().replace(/\/p2p\/[^/]+$/, "");
}

/** One IPv4 address per interface that may reach other hosts or, if there is none, per internal interface. */
export function hostNetworks(own: readonly OwnAddress[] = ownAddresses()): string[] {
  const all = own.filter(({ family }) => family === "IPv4");
  const outside = all.filter(({ internal, interfaceName }) => !internal && !hostInternal.test(interfaceName));
  const first = new Map(
    (outside.length > 0 ? outside : all).toReversed().map((entry) => [entry.interfaceName, entry.address]),
  );
  return [...first.values()];
}

export function withNextPort(addresses: readonly string[]): string[] {
  return addresses.map((address) => {
    const port = Number(/\/tcp\/(\d+)$/.exec(address)?.[1] ?? 0);
    return port === 0 ? address : address.replace(/\d+$/, String(port + 1));
  });
}

/** multiaddr also accepts Unix socket paths and many transports that no agent supports. */
const supportedProtocols = /^(ip4|ip6|ip6zone\/ip6|dns|dns4|dns6)\/tcp$/;

/** Undefined if the address can be dialed or listened on. Applies to input from both operators and peers. */
export function addressError(address: string): string | undefined {
  let protocols: string;
  try {
    protocols = multiaddr(address)
      .getComponents()
      .map(({ name }) => name)
      .join("/");
  } catch (error) {
    return `"${address}" is not an address: ${reasonOf(error)}`;
  }
  if (!protocols.endsWith("tcp")) return `"${address}" does not end in a TCP port`;
  return supportedProtocols.test(protocols)
    ? undefined
    : `"${address}" is not an IP address or DNS name with a TCP port`;
}

export function firstAddressError(addresses: readonly string[]): string | undefined {
  return addresses.map(addressError).find((fault) => fault !== undefined);
}

/** `setting` names the addresses in the error message. @throws AgentError CONFIG_INVALID */
export function checkAddresses(addresses: readonly string[], setting?: string): void {
  const fault = firstAddressError(addresses);
  if (fault === undefined) return;
  throw new AgentError("CONFIG_INVALID", setting === undefined ? fault : `${setting}: ${fault}`, {
    remedy: `write it like /ip4/192.0.2.7/tcp/${defaultPort}`,
  });
}

const portPattern = /^\/ip([46])\/([^/]+)\/tcp\/(\d+)$/;

function ownAddresses(): OwnAddress[] {
  return Object.entries(networkInterfaces()).flatMap(([interfaceName, addresses]) =>
    (addresses ?? []).map(({ family, address, internal }) => ({ interfaceName, family, address, internal })),
  );
}
