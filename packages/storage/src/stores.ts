/** `store` and `probe` for disks on mounts and on servers that QEMU connects to. */
import { execFile } from "node:child_process";
import { connect, isIP } from "node:net";
import type { DiskLocation, StorageBackend, StoreState } from "./backend.ts";
import { attempt } from "./kernel-files.ts";
import { type Mount, readMounts } from "./mounts.ts";
import { probeDeadlineMs } from "./probe-process.ts";

type StoreMembers = Required<Pick<StorageBackend, "store" | "probe">>;

const responds: StoreState = { is: "responds" };

export const mountStore: StoreMembers = { store: mountName, probe: probeMount };

/** Device names differ between hosts, and a source such as `glusterfs` tells no two mounts apart. */
function mountName({ file }: DiskLocation): string | undefined {
  if (file === undefined || file.mount.type === "autofs") return undefined;
  const { source, point } = file.mount;
  const namesExport = /[:/]/.test(source) && !source.startsWith("/dev/");
  return namesExport ? `share ${source.toLowerCase().replace(/(?<=[^:])\/+$/, "")}` : `mount ${point}`;
}

/** A call that missed its deadline is awaited again by the next probe, so a mount that is merely slow still responds. */
const calls = new Map<string, Promise<StoreState>>();

async function probeMount({ file }: DiskLocation, _host: unknown, deadlineMs = probeDeadlineMs): Promise<StoreState> {
  const mounts = attempt(readMounts);
  if (file === undefined || mounts === undefined) return { is: "unknown", why: "the mount table cannot be read" };
  const { id, point, source } = file.mount;
  if (!mounts.some((mount) => mount.point === point && mount.source === source))
    return { is: "lacks", why: `${point} is not mounted` };
  const key = `${id} ${point}`;
  const call = calls.get(key) ?? statMount(file.mount);
  calls.set(key, call);
  const late = Promise.withResolvers<undefined>();
  const timer = setTimeout(() => late.resolve(undefined), deadlineMs).unref();
  const state = await Promise.race([call, late.promise]);
  clearTimeout(timer);
  if (state !== undefined) calls.delete(key);
  return state ?? { is: "hangs", why: `${point} does not respond` };
}

/** Errors that the guest's own I/O gets too. */
const lostErrors =
  /Stale file handle|Input\/output error|not connected|Host is down|No route to host|timed out|connection abort|transport endpoint shutdown/i;

/** statfs(2) is never answered from a cache. */
function statMount({ point }: Mount): Promise<StoreState> {
  const { promise, resolve } = Promise.withResolvers<StoreState>();
  const options = { cwd: "/", env: { PATH: process.env.PATH, LC_ALL: "C" } };
  const started = attempt(() =>
    execFile("stat", ["-f", "--", point], options, (error, _stdout, stderr) => {
      const reason = stderr.trim().split(": ").at(-1) || `stat cannot be run (${error?.code ?? error?.signal})`;
      resolve(error ? { is: lostErrors.test(reason) ? "hangs" : "unknown", why: `${point}: ${reason}` } : responds);
    }),
  );
  return started === undefined ? Promise.resolve({ is: "unknown", why: "stat cannot be run" }) : promise;
}

export const serverStore: StoreMembers = { store: serverName, probe: probeServers };

const defaultPorts: Readonly<Record<string, number>> = {
  ...{ nbd: 10809, iscsi: 3260, gluster: 24007, nfs: 2049, sheepdog: 7000 },
  ...{ ssh: 22, http: 80, https: 443, ftp: 21, ftps: 990 },
};

/** None for a Unix socket. A server's port follows its last colon, unless that belongs to an IPv6 address. */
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

/** Only a TCP connection: a login could take the one session that the server allows, or end a `qemu-nbd` that is not persistent. */
async function probeServers(location: DiskLocation): Promise<StoreState> {
  const states = await Promise.all(endpointsOf(location).map(({ host, port }) => probeServer(host, port)));
  return states.find(({ is }) => is === "responds") ?? states[0] ?? { is: "unknown", why: "it names no server" };
}

/** A name that does not resolve leaves the guest's connection alone. */
function probeServer(host: string, port: number): Promise<StoreState> {
  const { promise, resolve } = Promise.withResolvers<StoreState>();
  const socket = connect({ host, port, timeout: probeDeadlineMs }).unref();
  let isResolving = isIP(host) === 0;
  const end = (code: string | undefined) => {
    socket.destroy();
    const isLost =
      !isResolving && /^E(?:CONNREFUSED|CONNRESET|TIMEDOUT|(?:HOST|NET)(?:UNREACH|DOWN))$/.test(code ?? "");
    const why = `no ${isResolving ? "address for" : "connection to"} ${host}:${port} (${code})`;
    resolve(code === undefined ? responds : { is: isLost ? "hangs" : "unknown", why });
  };
  socket.on("lookup", (error) => {
    isResolving = Boolean(error);
  });
  socket.on("connect", () => end(undefined));
  socket.on("timeout", () => end("ETIMEDOUT"));
  socket.on("error", ({ code = "EIO" }: NodeJS.ErrnoException) => end(code));
  return promise;
}
