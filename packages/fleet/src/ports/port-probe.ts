import { connect } from "node:net";
import type { Endpoint } from "@berth/p2p/lease-channel/lease-channel";
import { readBytesAsync } from "@berth/runtime/state/read-file";

/** Probe outcomes, ordered from the strongest to the weakest evidence that the host is up. */
const portOutcomes = [
  "open",
  /** A TCP reset or "port unreachable": nothing is listening, or a firewall imitates a closed port. */
  "refused",
  /** An ICMP error that only a firewall sends. */
  "rejected",
  /** An ICMP error that a firewall or a router may have sent. */
  "unreachable",
  "silent",
  /** No ARP reply. */
  "absent",
  /** The probe failed locally, for example for lack of a route. */
  "unknown",
] as const;
export type PortOutcome = (typeof portOutcomes)[number];

/** Long enough for one retry: the kernel retransmits a SYN after one second. */
const timeoutMs = 2_000;

/** Sends no data and never rejects. */
export async function probePort(endpoints: readonly Endpoint[]): Promise<PortOutcome> {
  const outcomes = await Promise.all(endpoints.map(probeEndpoint));
  return portOutcomes.find((outcome) => outcomes.includes(outcome)) ?? "unknown";
}

export function isAnswer(outcome: PortOutcome): boolean {
  return outcome === "open" || outcome === "refused";
}

export function isLoopback({ ip }: Endpoint): boolean {
  return ip.startsWith("127.") || ip === "::1";
}

async function probeEndpoint({ ip, port }: Endpoint): Promise<PortOutcome> {
  const code = await attempt(ip, port);
  if (code === undefined) return "open";
  if (code === "ECONNREFUSED") return "refused";
  // ICMPv6 "administratively prohibited".
  if (code === "EACCES") return "rejected";
  if (code !== "EHOSTUNREACH" && code !== "ETIMEDOUT") return "unknown";
  // EHOSTUNREACH also follows a failed ARP request, so check the ARP table. The error's delay proves nothing: another
  // connection may have started the ARP request earlier.
  const isResolved = arpResolved(
    await readBytesAsync("/proc/net/arp", "state")
      .then(String)
      .catch(() => ""),
    ip,
  );
  if (isResolved === false) return "absent";
  if (code === "ETIMEDOUT") return "silent";
  return isResolved ? "rejected" : "unreachable";
}

/** @returns the error code, or undefined if the connection succeeded */
function attempt(host: string, port: number): Promise<string | undefined> {
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  const socket = connect({ host, port }, () => resolve(undefined));
  socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => resolve(code));
  // Wait one more turn of the event loop: after a stall, the socket's connect event may still be pending.
  const timer = setTimeout(() => setImmediate(resolve, "ETIMEDOUT"), timeoutMs);
  return promise.finally(() => {
    clearTimeout(timer);
    socket.destroy();
  });
}

/** Whether ARP has resolved the address. Undefined for an address that is not on a local IPv4 network. */
function arpResolved(table: string, ip: string): boolean | undefined {
  const complete = 0x2;
  const rows = table.split("\n").map((line) => line.split(/\s+/));
  const flags = rows.filter(([address]) => address === ip).map((row) => Number(row[2]));
  return flags.length === 0 ? undefined : flags.some((flag) => (flag & complete) !== 0);
}
