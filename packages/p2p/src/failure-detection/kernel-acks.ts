/**
 * Whether the peer's kernel acknowledges what this host sends. That separates an overloaded peer from a dead one or a
 * broken path. Node does not expose retransmissions; `/proc/net/tcp` (proc(5)) does, at no cost to the peer.
 */
import { SocketAddress } from "node:net";
import { readBytesAsync } from "@berth/runtime/state/read-file";
import type { Multiaddr } from "@multiformats/multiaddr";

const tables = ["/proc/net/tcp", "/proc/net/tcp6"] as const;
/** TCP_ESTABLISHED. */
const established = "01";
/** `::ffff:0:0/96` as the table writes it: an IPv4 peer at a socket that takes both. */
const mapped = "0000000000000000FFFF0000";

/**
 * What became of the bytes that were sent: `arrived`, every one; `under-way`, some are not acknowledged yet, which a kernel may put
 * off for a moment; `repeated`, some were sent again after that, and are still not; `repeated-large`, the same with
 * enough bytes for a packet that a path may find too large.
 */
export type Arrival = "arrived" | "under-way" | "repeated" | "repeated-large";

/** Less than this fits into the smallest MTU of IPv6, 1,280 bytes. */
const largeBytes = 1_200;

/** By remote address and port. */
export type KernelAcks = ReadonlyMap<string, Arrival>;

/** Covers every connection of this host; empty where the kernel has no such table. */
export async function readKernelAcks(): Promise<KernelAcks> {
  const texts = await Promise.all(
    tables.map((path) =>
      readBytesAsync(path, "state").then(
        (bytes) => bytes.toString("latin1"),
        () => "",
      ),
    ),
  );
  return parseKernelAcks(texts.join("\n"));
}

/** From good to bad. */
const arrivals: readonly Arrival[] = ["arrived", "under-way", "repeated", "repeated-large"];

/** Reads the lines of such tables. Of two connections to one address the worse one counts. */
export function parseKernelAcks(text: string): KernelAcks {
  const acks = new Map<string, Arrival>();
  for (const line of text.split("\n")) {
    const [, , remote, state, queues, , repeats] = line.trim().split(/\s+/);
    if (state !== established || remote === undefined || queues === undefined) continue;
    const arrival = arrivalOf(Number.parseInt(queues, 16), Number.parseInt(repeats ?? "", 16));
    const key = keyOfHex(remote);
    if (arrivals.indexOf(arrival) >= arrivals.indexOf(acks.get(key) ?? "arrived")) acks.set(key, arrival);
  }
  return acks;
}

function arrivalOf(unacknowledgedBytes: number, retransmissions: number): Arrival {
  if (unacknowledgedBytes === 0) return "arrived";
  if (!(retransmissions > 0)) return "under-way";
  return unacknowledgedBytes > largeBytes ? "repeated-large" : "repeated";
}

/** Undefined where the table does not have it, as with one that was dialled by a name. */
export function arrivalAt(acks: KernelAcks, remote: Multiaddr): Arrival | undefined {
  const [ip, port] = remote.getComponents();
  if (ip?.value === undefined || port?.value === undefined || (ip.name !== "ip4" && ip.name !== "ip6"))
    return undefined;
  return acks.get(keyOf(ip.value, ip.name === "ip4" ? "ipv4" : "ipv6", port.value));
}

/** `0100007F:1F0A`: words of four bytes in this machine's order, which is little-endian wherever Berth runs. */
function keyOfHex(text: string): string {
  const [address = "", port = ""] = text.replace(mapped, "").split(":");
  const bytes = Buffer.from(address, "hex");
  const isShort = bytes.length === 4;
  const words = bytes.swap32();
  const ip = isShort ? [...words].join(".") : words.toString("hex").match(/..../g)?.join(":");
  return keyOf(ip ?? "", isShort ? "ipv4" : "ipv6", String(Number.parseInt(port, 16)));
}

/** One text for each address, however it was written. */
function keyOf(address: string, family: "ipv4" | "ipv6", port: string): string {
  return `${family === "ipv4" ? address : new SocketAddress({ address, family }).address} ${port}`;
}
