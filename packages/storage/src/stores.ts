import { connect, isIP } from "node:net";
import { join, relative } from "node:path";
import type { DiskLocation, StorageBackend, StoreState } from "./backend.ts";
import { attempt } from "./kernel-files.ts";
import { type Mount, mountOf, readMounts } from "./mounts.ts";
import { probeDeadlineMs } from "./probe-process.ts";
import { probeByCommand } from "./store-command.ts";

type StoreMembers = Required<Pick<StorageBackend, "store" | "probe">>;

export const mountStore: StoreMembers = { store: mountName, probe: probeMount };

/**
 * Names a mount by its export, or else by its mount point, because device names differ between hosts and a source such
 * as `glusterfs` is not unique.
 */
function mountName({ file }: DiskLocation): string | undefined {
  if (file === undefined || file.mount.type === "autofs") return undefined;
  const { source, point } = file.mount;
  const namesExport = /[:/]/.test(source) && !source.startsWith("/dev/");
  return namesExport ? `share ${source.toLowerCase().replace(/(?<=[^:])\/+$/, "")}` : `mount ${point}`;
}

/** Probes a mount with statfs(2), which is never served from a cache. */
async function probeMount({ file }: DiskLocation, _host: unknown, deadlineMs?: number): Promise<StoreState> {
  const mounts = attempt(readMounts);
  if (file === undefined || mounts === undefined) return { is: "unknown", why: "the mount table cannot be read" };
  const mount = currentMount(file.mount, mounts);
  if (mount === undefined) return { is: "lacks", why: `${file.mount.point} is not mounted` };
  const { id, point } = mount;
  return probeByCommand({ key: `${id} ${point}`, path: point, command: ["stat", "-f", "--", point] }, deadlineMs);
}

/** The hook briefly mounts a stopped guest's image over itself. After that, the enclosing mount provides the same file. */
function currentMount(seen: Mount, mounts: readonly Mount[]): Mount | undefined {
  const { point, source, root } = seen;
  if (mounts.some((mount) => mount.point === point && mount.source === source)) return seen;
  const outer = mountOf(point, mounts);
  if (outer === undefined) return undefined;
  // NFS shows the path of a bind mount in its source, and other file systems show it as the root.
  return join(outer.source, outer.root, relative(outer.point, point)) === join(source, root).replace(/\/$/, "")
    ? outer
    : undefined;
}

export const serverStore: StoreMembers & Pick<StorageBackend, "isDataPort"> = {
  store: serverName,
  probe: probeServers,
  // Gluster's data goes to the bricks, and not to the management daemon that the disk names.
  isDataPort: (location, port) =>
    location.network?.protocol === "gluster"
      ? port >= 49_152
      : endpointsOf(location).some((each) => each.port === port),
};

const defaultPorts: Readonly<Record<string, number>> = {
  nbd: 10809,
  iscsi: 3260,
  gluster: 24007,
  nfs: 2049,
  sheepdog: 7000,
  ssh: 22,
  http: 80,
  https: 443,
  ftp: 21,
  ftps: 990,
};

/** Skips Unix sockets. A port follows the last colon, unless that colon is part of an IPv6 address. */
function endpointsOf({ network }: DiskLocation): readonly { readonly host: string; readonly port: number }[] {
  return (network?.servers ?? []).flatMap((server) => {
    const [, host = server, given] = /^([^:]+|\[.*\]|.*:.*[^:]):(\d{2,5})$/.exec(server) ?? [];
    const port = given === undefined ? defaultPorts[network?.protocol ?? ""] : Number(given);
    const isUsable = !server.startsWith("/") && port !== undefined && port < 65_536;
    return isUsable ? { host: host.replace(/^\[(.*)\]$/, "$1"), port } : [];
  });
}

function serverName(location: DiskLocation): string | undefined {
  const servers = endpointsOf(location).map(({ host, port }) => `${host}:${port}`);
  return servers.length === 0 ? undefined : `${location.network?.protocol} server ${servers.sort().join(",")}`;
}

/** Only connects, because a login could take the server's only session or end a `qemu-nbd` that is not persistent. */
async function probeServers(location: DiskLocation): Promise<StoreState> {
  const states = await Promise.all(endpointsOf(location).map(({ host, port }) => probeServer(host, port)));
  return states.find(({ is }) => is === "responds") ?? states[0] ?? { is: "unknown", why: "it names no server" };
}

/** A DNS failure yields `unknown`, because it does not affect the guest's established connection. */
function probeServer(host: string, port: number): Promise<StoreState> {
  const { promise, resolve } = Promise.withResolvers<StoreState>();
  const socket = connect({ host, port, timeout: probeDeadlineMs }).unref();
  let isResolving = isIP(host) === 0;
  const end = (code: string | undefined) => {
    socket.destroy();
    const isLost =
      !isResolving && /^E(?:CONNREFUSED|CONNRESET|TIMEDOUT|(?:HOST|NET)(?:UNREACH|DOWN))$/.test(code ?? "");
    const why = `no ${isResolving ? "address for" : "connection to"} ${host}:${port} (${code})`;
    resolve(code === undefined ? { is: "responds" } : { is: isLost ? "hangs" : "unknown", why });
  };
  socket.on("lookup", (error) => {
    isResolving = Boolean(error);
  });
  socket.on("connect", () => end(undefined));
  socket.on("timeout", () => end("ETIMEDOUT"));
  socket.on("error", ({ code = "EIO" }: NodeJS.ErrnoException) => end(code));
  return promise;
}

/** Returns the host names and addresses in a store's name, which is all that peers report of it. A device has none. */
export function serversOfStore(store: string): readonly string[] {
  const patterns = [
    /^share \/\/([^/]+)/,
    /^share (?:[^/\s]*@)?([^/\s]+):\//,
    /^share ([\w.-]+):/,
    /^Ceph pool .* at (\S+)$/,
    /^\w+ server (\S+)$/,
  ];
  const servers =
    patterns
      .map((pattern) => pattern.exec(store)?.[1])
      .find(Boolean)
      ?.split(",") ?? [];
  return [...new Set(servers.map((server) => server.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1")))];
}
