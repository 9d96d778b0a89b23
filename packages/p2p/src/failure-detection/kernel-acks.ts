/**
 * Finds out whether the peer's kernel acknowledges what this host sends. That distinguishes an overloaded peer from a
 * dead peer or a broken path. Node does not expose retransmissions; `/proc/net/tcp` (proc(5)) does, at no cost to the
 * peer.
 */
import { SocketAddress } from "node:net";
import { readBytesAsync } from "@berth/runtime/state/read-file";
import type { Multiaddr } from "@multiformats/multiaddr";

const tables = ["/proc/net/tcp", "/proc/net/tcp6"] as const;
/** TCP_ESTABLISHED. */
const established = "01";
/** The prefix `::ffff:0:0/96` in the table's notation: an IPv4 peer of a dual-stack socket. */
const mapped = "0000000000000000FFFF0000";

/**
 * The delivery state of the bytes sent on a connection:
 * - `arrived`: all are acknowledged.
 * - `under-way`: some are not acknowledged yet, which may just be a delayed ACK.
 * - `repeated`: some were retransmitted and are still not acknowledged.
 * - `repeated-large`: the same, with enough bytes outstanding for a packet that may exceed the path's MTU.
 */
export type DeliveryState = "arrived" | "under-way" | "repeated" | "repeated-large";

/** Up to this many bytes fit into one packet at IPv6's minimum MTU of 1,280 bytes. */
const largeBytes = 1_200;

export type KernelAcks = ReadonlyMap<string, DeliveryState>;

/** The result is empty if the kernel has no such table. */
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

const deliveryStates: readonly DeliveryState[] = ["arrived", "under-way", "repeated", "repeated-large"];

/** If two connections have the same remote endpoint, the worse state is used. */
export function parseKernelAcks(text: string): KernelAcks {
  const acks = new Map<string, DeliveryState>();
  for (const line of text.split("\n")) {
    const [, , remote, state, queues, , retransmissions] = line.trim().split(/\s+/);
    if (state !== established || remote === undefined || queues === undefined) continue;
    const delivery = deliveryStateOf(Number.parseInt(queues, 16), Number.parseInt(retransmissions ?? "", 16));
    const key = keyOfHex(remote);
    if (deliveryStates.indexOf(delivery) >= deliveryStates.indexOf(acks.get(key) ?? "arrived")) acks.set(key, delivery);
  }
  return acks;
}

function deliveryStateOf(unacknowledgedBytes: number, retransmissions: number): DeliveryState {
  if (unacknowledgedBytes === 0) return "arrived";
  if (!(retransmissions > 0)) return "under-way";
  return unacknowledgedBytes > largeBytes ? "repeated-large" : "repeated";
}

/** Returns a connection's delivery state, or undefined if it is not in the table, as when it was dialed by name. */
export function deliveryStateAt(acks: KernelAcks, remote: Multiaddr): DeliveryState | undefined {
  const [ip, port] = remote.getComponents();
  if (ip?.value === undefined || port?.value === undefined || (ip.name !== "ip4" && ip.name !== "ip6"))
    return undefined;
  return acks.get(keyOf(ip.value, ip.name === "ip4" ? "ipv4" : "ipv6", port.value));
}

/** In `0100007F:1F0A`, the address is 32-bit words in native byte order, which is little-endian wherever Berth runs. */
function keyOfHex(text: string): string {
  const [address = "", port = ""] = text.replace(mapped, "").split(":");
  const bytes = Buffer.from(address, "hex");
  const isIPv4 = bytes.length === 4;
  const words = bytes.swap32();
  const ip = isIPv4 ? [...words].join(".") : words.toString("hex").match(/..../g)?.join(":");
  return keyOf(ip ?? "", isIPv4 ? "ipv4" : "ipv6", String(Number.parseInt(port, 16)));
}

function keyOf(address: string, family: "ipv4" | "ipv6", port: string): string {
  return `${family === "ipv4" ? address : new SocketAddress({ address, family }).address} ${port}`;
}
