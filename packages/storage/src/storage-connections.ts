/**
 * TCP connections, noted while their process lives and destroyed with all that the kernel has still to send on them. Without that a write that
 * was under way when the network failed is delivered when it is back, long after its process, onto what another host has written since.
 *
 * The kernel takes the order by netlink, which Node does not speak; `ss` of iproute2 does.
 */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import type { OpenFile } from "./open-files.ts";

/** Both ends of one connection, as `ss` takes them. */
export interface Ends {
  readonly local: string;
  readonly remote: string;
}

/** The connections of this network namespace by the inode of their socket. */
export function tcpConnections(): ReadonlyMap<string, Ends> {
  const found = new Map<string, Ends>();
  for (const family of ["tcp", "tcp6"]) {
    for (const line of readTable(family)) {
      const [, local, remote, state, , , , , , inode] = line.trim().split(/\s+/);
      if (local === undefined || remote === undefined || inode === undefined || state === listening) continue;
      found.set(inode, { local: readable(local), remote: readable(remote) });
    }
  }
  return found;
}

const listening = "0A";

/** Those of one process. */
export function connectionsOf(files: readonly OpenFile[], all: ReadonlyMap<string, Ends>): readonly Ends[] {
  return files.flatMap(({ target }) => {
    const inode = /^socket:\[(\d+)\]$/.exec(target)?.[1];
    const ends = inode === undefined ? undefined : all.get(inode);
    return ends === undefined ? [] : [ends];
  });
}

/** Connections in one call of `ss`: its filter becomes a program for the kernel, which takes no long ones. */
const atOnce = 32;

/** Destroys connections, whatever state they are in. Resolves to how many there were, or to why it is impossible. */
export async function destroyConnections(connections: readonly Ends[]): Promise<number | string> {
  let destroyed = 0;
  for (let first = 0; first < connections.length; first += atOnce) {
    const filter = connections
      .slice(first, first + atOnce)
      .map(({ local, remote }) => `( src ${local} and dst ${remote} )`)
      .join(" or ");
    const outcome = await runSs(["-K", "-H", "-t", "-n", filter]);
    if (typeof outcome === "string") return outcome;
    destroyed += outcome;
  }
  return destroyed;
}

/** What the dead-man waits for `ss`: it takes some milliseconds. */
const ssPatienceMs = 2_000;

function runSs(args: readonly string[]): Promise<number | string> {
  return new Promise((resolve) => {
    execFile("ss", args, { timeout: ssPatienceMs }, (error, output, complaint) => {
      if (error === null && complaint === "") resolve(output.split("\n").filter((line) => line !== "").length);
      else
        resolve(
          (error as NodeJS.ErrnoException | null)?.code === "ENOENT"
            ? "ss is not installed"
            : complaint.trim() || String(error),
        );
    });
  });
}

/**
 * Tries it on a connection of this process's own. A kernel without INET_DIAG_DESTROY does not refuse, it does nothing.
 * @returns why connections cannot be destroyed; undefined where they can
 */
export async function whyNotDestroyed(): Promise<string | undefined> {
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

function readTable(family: string): readonly string[] {
  try {
    return readFileSync(`/proc/net/${family}`, "utf8").split("\n").slice(1);
  } catch {
    return [];
  }
}

/** `0100007F:1F90` is 127.0.0.1:8080: words in this machine's order of bytes, the port in the network's. */
function readable(end: string): string {
  const [address = "", port = ""] = end.split(":");
  const bytes = (address.match(/.{8}/g) ?? []).flatMap((word) => (word.match(/../g) ?? []).reverse());
  const number = Number.parseInt(port, 16);
  if (bytes.length === 4) return `${bytes.map((byte) => Number.parseInt(byte, 16)).join(".")}:${number}`;
  const groups = Array.from({ length: 8 }, (_, index) => `${bytes[index * 2]}${bytes[index * 2 + 1]}`);
  return `[${groups.join(":")}]:${number}`;
}
