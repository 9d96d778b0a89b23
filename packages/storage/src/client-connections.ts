/** Tells from the kernel's TCP state whether a storage client in a process gets answers. */
import { openFiles } from "./open-files.ts";
import type { RunTool } from "./run-tool.ts";

export interface ClientConnection {
  readonly inode: string;
  readonly remotePort: number;
  /** For how long the server has been silent, although the client has sent something since. Otherwise 0. */
  readonly unansweredMs: number;
}

/** @throws ToolError */
export async function listClientConnections(run: RunTool): Promise<readonly ClientConnection[]> {
  const output = await run(["ss", "-Htnie"], { package: "iproute2", timeoutMs: 2_000 });
  // A connection's statistics follow on an indented line. `ss` omits a time that is 0.
  return output.split(/\n(?=\S)/).flatMap((entry) => {
    const [state, , queued, , remote] = entry.split(/\s+/);
    if (remote === undefined) return [];
    const field = (name: string) => new RegExp(`\\s${name}:(\\d+)`).exec(entry)?.[1] ?? "0";
    const silentMs = state === "ESTAB" ? Number(field("lastrcv")) : Number.POSITIVE_INFINITY;
    const isWaiting = queued !== "0" || Number(field("lastsnd")) < silentMs;
    return {
      inode: field("ino"),
      remotePort: Number(remote.split(":").at(-1)),
      unansweredMs: isWaiting ? silentMs : 0,
    };
  });
}

/** The longest wait of a process on its connections to these ports. It is infinite if the process has none left. */
export function unansweredMs(
  pid: number,
  isDataPort: (port: number) => boolean,
  all: readonly ClientConnection[],
): number {
  const sockets = new Set(openFiles(pid).map(({ target }) => target));
  const own = all.filter(({ inode, remotePort }) => isDataPort(remotePort) && sockets.has(`socket:[${inode}]`));
  return own.length === 0 ? Number.POSITIVE_INFINITY : Math.max(...own.map((each) => each.unansweredMs));
}
