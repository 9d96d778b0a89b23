/** Opens a TCP connection through a SOCKS 5 proxy (RFC 1928), with a password if it asks for one (RFC 1929). */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import { reasonOf } from "@berth/model/reason-of";
import { hostOf, ProxyError, portOf } from "./proxy.ts";

const version = 5;
const methods = { none: 0, password: 2 };
const addressTypes = { ipv4: 1, name: 3, ipv6: 4 };
const connectCommand = 1;
const failures: Readonly<Record<number, string>> = {
  2: "its rules forbid the connection",
  3: "the network is unreachable",
  4: "the host is unreachable",
  5: "the connection was refused",
  6: "the connection timed out",
};

/** The socket ends with the signal at the latest. @throws ProxyError, or the error of a local DNS query */
export async function socksTunnel(proxy: URL, target: URL, signal: AbortSignal): Promise<Socket> {
  // As for curl, `socks5` resolves names on this host, and `socks5h` leaves them to the proxy.
  const host = proxy.protocol === "socks5:" ? await resolved(hostOf(target)) : hostOf(target);
  const socket = connect({ host: hostOf(proxy), port: portOf(proxy), signal });
  // A failure between two reads is reported by the next one.
  socket.on("error", () => {});
  try {
    await once(socket, "connect");
    await authenticate(socket, proxy);
    await requestConnection(socket, host, portOf(target));
    return socket;
  } catch (error) {
    socket.destroy();
    throw error instanceof ProxyError ? error : new ProxyError(`cannot be reached: ${reasonOf(error)}`);
  }
}

/** Only one address can be tried, and many proxies have no route for IPv6. */
async function resolved(host: string): Promise<string> {
  return (await lookup(host, { order: "ipv4first" })).address;
}

async function authenticate(socket: Socket, { username, password }: URL): Promise<void> {
  const offered = username === "" ? [methods.none] : [methods.none, methods.password];
  socket.write(Buffer.of(version, offered.length, ...offered));
  const [spoken, method = -1] = await read(socket, 2);
  if (spoken !== version) throw new ProxyError("does not speak SOCKS 5");
  if (!offered.includes(method)) throw new ProxyError("demands credentials that its URL does not have");
  if (method === methods.none) return;
  socket.write(Buffer.of(1, ...[username, password].flatMap((part) => withLength(decodeURIComponent(part)))));
  const [, status] = await read(socket, 2);
  if (status !== 0) throw new ProxyError("rejected the user name or password");
}

async function requestConnection(socket: Socket, host: string, port: number): Promise<void> {
  socket.write(Buffer.of(version, connectCommand, 0, ...addressOf(host), port >> 8, port & 0xff));
  const [, status = -1] = await read(socket, 2);
  if (status !== 0) throw new ProxyError(`did not connect to the server: ${failures[status] ?? `error ${status}`}`);
  // The reply ends with the proxy's own address and port.
  const [, type] = await read(socket, 2);
  const length = type === addressTypes.name ? (await read(socket, 1)).readUInt8() : type === addressTypes.ipv6 ? 16 : 4;
  await read(socket, length + 2);
}

function addressOf(host: string): number[] {
  if (isIP(host) === 0) return [addressTypes.name, ...withLength(host)];
  if (isIP(host) === 4) return [addressTypes.ipv4, ...host.split(".").map(Number)];
  // A URL spells every IPv6 address in hexadecimal groups.
  const [head = [], tail = []] = hostOf(new URL(`http://[${host}]`))
    .split("::")
    .map((half) => half.match(/\w+/g) ?? []);
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill("0"), ...tail];
  return [addressTypes.ipv6, ...Buffer.from(groups.map((group) => group.padStart(4, "0")).join(""), "hex")];
}

function withLength(text: string): number[] {
  const bytes = Buffer.from(text);
  if (bytes.length > 255) throw new ProxyError("cannot be given a name or password of more than 255 bytes");
  return [bytes.length, ...bytes];
}

/** Leaves any further bytes in the socket, because they belong to the server. */
function read(socket: Socket, length: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const poll = () => {
      const bytes: Buffer | null = socket.read(length);
      if (bytes === null && !socket.destroyed) return;
      socket.off("readable", poll).off("close", poll);
      if (bytes?.length === length) resolve(bytes);
      else reject(new ProxyError("closed the connection"));
    };
    socket.on("readable", poll).on("close", poll);
    poll();
  });
}
