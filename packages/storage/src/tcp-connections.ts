/**
 * Destroys TCP connections together with their unsent data. Otherwise a write that was in flight when the network
 * failed is delivered when it recovers, on top of what another host has written since. This needs netlink, which Node
 * lacks, hence `ss` of iproute2.
 */
import { execFile } from "node:child_process";
import { type AddressInfo, connect, createServer } from "node:net";
import { readAttribute } from "./kernel-files.ts";
import type { OpenFile } from "./open-files.ts";

export interface Endpoints {
  readonly local: string;
  readonly remote: string;
}

/** Returns the TCP connections of this network namespace, keyed by socket inode. */
export function tcpConnections(): ReadonlyMap<string, Endpoints> {
  const found = new Map<string, Endpoints>();
  for (const family of ["tcp", "tcp6"]) {
    for (const line of readAttribute(`/proc/net/${family}`)?.split("\n").slice(1) ?? []) {
      const [, local, remote, state, , , , , , inode] = line.trim().split(/\s+/);
      if (local === undefined || remote === undefined || inode === undefined || state === listening) continue;
      found.set(inode, { local: formatEndpoint(local), remote: formatEndpoint(remote) });
    }
  }
  return found;
}

const listening = "0A";

export function connectionsOf(files: readonly OpenFile[], all: ReadonlyMap<string, Endpoints>): readonly Endpoints[] {
  return files.flatMap(({ target }) => {
    const inode = /^socket:\[(\d+)\]$/.exec(target)?.[1];
    const ends = inode === undefined ? undefined : all.get(inode);
    return ends === undefined ? [] : [ends];
  });
}

/** Connections per `ss` call. The filter is compiled to a kernel program, whose length is limited. */
const batchSize = 32;

/** Destroys connections in any state. Resolves to the number destroyed, or to an error message. */
export async function destroyConnections(connections: readonly Endpoints[]): Promise<number | string> {
  let destroyed = 0;
  for (let first = 0; first < connections.length; first += batchSize) {
    const filter = connections
      .slice(first, first + batchSize)
      .map(({ local, remote }) => `( src ${local} and dst ${remote} )`)
      .join(" or ");
    const outcome = await runSs(["-K", "-H", "-t", "-n", filter]);
    if (typeof outcome === "string") return outcome;
    destroyed += outcome;
  }
  return destroyed;
}

/** Like {@link destroyConnections}, for all connections with this endpoint. Listening sockets are not affected. */
export function destroyConnectionsAt(end: keyof Endpoints, endpoint: string): Promise<number | string> {
  return runSs(["-K", "-H", "-t", "-n", `${end === "local" ? "src" : "dst"} ${endpoint}`]);
}

/** `ss` normally takes a few milliseconds. */
const ssTimeoutMs = 2_000;

function runSs(args: readonly string[]): Promise<number | string> {
  return new Promise((resolve) => {
    execFile("ss", args, { timeout: ssTimeoutMs }, (error, output, stderr) => {
      if (error === null && stderr === "") resolve(output.split("\n").filter((line) => line !== "").length);
      else
        resolve(
          (error as NodeJS.ErrnoException | null)?.code === "ENOENT"
            ? "ss is not installed"
            : stderr.trim() || String(error),
        );
    });
  });
}

/**
 * Destroys a loopback connection as a test, because a kernel without INET_DIAG_DESTROY silently ignores the request.
 *
 * @returns the reason if connections cannot be destroyed, and otherwise undefined
 */
export async function probeConnectionDestroy(): Promise<string | undefined> {
  const server = createServer((socket) => socket.on("error", () => {}));
  try {
    await new Promise<void>((resolve, reject) => server.once("error", reject).listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as AddressInfo;
    const socket = connect(port, "127.0.0.1");
    await new Promise<void>((resolve, reject) => socket.once("error", reject).once("connect", resolve));
    socket.on("error", () => {});
    const ends = { local: `127.0.0.1:${socket.localPort}`, remote: `127.0.0.1:${port}` };
    const outcome = await destroyConnections([ends]);
    socket.destroy();
    if (typeof outcome === "string") return outcome;
    return outcome === 0 ? "the kernel was built without INET_DIAG_DESTROY" : undefined;
  } catch (error) {
    return (error as Error).message;
  } finally {
    server.close();
  }
}

/** /proc/net/tcp has 32-bit words in host byte order, then the port: `0100007F:1F90` is 127.0.0.1:8080. */
function formatEndpoint(end: string): string {
  const [address = "", port = ""] = end.split(":");
  const bytes = (address.match(/.{8}/g) ?? []).flatMap((word) => (word.match(/../g) ?? []).reverse());
  const number = Number.parseInt(port, 16);
  if (bytes.length === 4) return `${bytes.map((byte) => Number.parseInt(byte, 16)).join(".")}:${number}`;
  const groups = Array.from({ length: 8 }, (_, index) => `${bytes[index * 2]}${bytes[index * 2 + 1]}`);
  return `[${groups.join(":")}]:${number}`;
}
