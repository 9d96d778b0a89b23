import { readdirSync } from "node:fs";
import { networkInterfaces } from "node:os";
import type { InterfaceFacts } from "@berth/policy";
import { readTextOrUndefined } from "@berth/runtime/state/read-text";

const interfaceDirectory = "/sys/class/net";
/** IFF_UP of netdevice(7). */
const flagUp = 1;

/** Node reports only interfaces with an address, so the others are read from sysfs. */
export function interfaceFacts(): InterfaceFacts[] {
  const addressed = networkInterfaces();
  const names = new Set([...Object.keys(addressed), ...listInterfaces()]);
  return [...names].map((name) => {
    const addresses = addressed[name] ?? [];
    const mac = addresses[0]?.mac ?? readTextOrUndefined(`${interfaceDirectory}/${name}/address`)?.trim();
    return {
      name,
      up: addresses.length > 0 || isUp(name),
      ipv4: addresses.filter(({ family }) => family === "IPv4").map(({ address }) => address),
      ipv6: addresses.filter(({ family }) => family === "IPv6").map(({ address }) => address),
      // Loopback and tunnels have no hardware address; sysfs and Node write zeros.
      ...(mac !== undefined && mac !== "" && !/^[0:]+$/.test(mac) && { mac }),
    };
  });
}

function listInterfaces(): string[] {
  try {
    return readdirSync(interfaceDirectory);
  } catch {
    return [];
  }
}

function isUp(name: string): boolean {
  const flags = Number(readTextOrUndefined(`${interfaceDirectory}/${name}/flags`) ?? "0");
  return (flags & flagUp) !== 0;
}

/** @param table text of `/proc/net/route`: addresses are little-endian hexadecimal (proc_net(5)) */
export function defaultGateway(table: string): string | undefined {
  for (const line of table.split("\n").slice(1)) {
    const [, destination, gateway] = line.split(/\s+/);
    if (destination === "00000000" && gateway !== undefined && gateway !== "00000000") return dottedAddress(gateway);
  }
  return undefined;
}

function dottedAddress(littleEndianHex: string): string {
  return (littleEndianHex.match(/../g) ?? [])
    .reverse()
    .map((byte) => Number.parseInt(byte, 16))
    .join(".");
}
