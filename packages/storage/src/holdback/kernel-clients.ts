/**
 * Finds the servers to which the kernel's NFS and iSCSI clients send a process's requests. It reads only procfs and
 * sysfs, because the storage itself may hang.
 */
import { readdirSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { basename } from "node:path";
import type { StoragePath } from "@berth/claims";
import type { DiskLocation } from "../backend.ts";
import { backendOf } from "../backend-table.ts";
import { describeBlockDevice, readBlockDevice } from "../block-device.ts";
import { attempt, readAttribute } from "../kernel-files.ts";
import { type Mount, unescapeOctal } from "../mounts.ts";
import { isReadOnly, locateFiles, type OpenFile } from "../open-files.ts";
import { type Endpoints, tcpConnections } from "../tcp-connections.ts";

/** A process's use of the kernel's storage clients. It stays meaningful after the process has exited. */
export interface ClientUse {
  readonly paths: readonly StoragePath[];
  /** The sysfs directories of its block devices, whose paths can change while they are open. */
  readonly devices: readonly string[];
  /** False if a request can also take a route that `paths` and `devices` do not name. */
  readonly isComplete: boolean;
}

const unknownUse: ClientUse = { paths: [], devices: [], isComplete: false };

/** Covers the files to which the process can write, and whose writes outlive it. Undefined if it has exited. */
export function lateWriteUse(pid: number, files: readonly OpenFile[]): ClientUse | undefined {
  const located = files.length === 0 ? undefined : locateFiles(pid, files);
  const late = located?.filter(({ file, location }) => backendOf(location).writesOutliveQemu && !isReadOnly(pid, file));
  return late && mergeUses(late.map(({ location }) => useOf(pid, location)));
}

/** Returns every known path on which the process depends, including those below a local file system. */
export function dependedPaths(pid: number, files: readonly OpenFile[]): readonly StoragePath[] {
  const uses = (locateFiles(pid, files) ?? []).map(({ location }) => {
    const source = location.file?.mount.source ?? "";
    return useOf(pid, source.startsWith("/dev/") ? { device: attempt(() => readBlockDevice(source)) } : location);
  });
  return mergeUses(uses).paths;
}

/** Adds the paths that the devices have now. */
export function refreshUse(use: ClientUse): ClientUse {
  return mergeUses([use, ...use.devices.map((device) => deviceUse(describeBlockDevice(device).layers))]);
}

export function mergeUses(uses: readonly ClientUse[]): ClientUse {
  const paths = new Map(uses.flatMap((use) => use.paths).map((path) => [JSON.stringify(path), path]));
  return {
    paths: [...paths.values()],
    devices: [...new Set(uses.flatMap((use) => use.devices))],
    isComplete: uses.every((use) => use.isComplete),
  };
}

/** Whether the process has an iSCSI device without a working session, on which a new request may fail at once. */
export function hasOfflineDevice(pid: number, files: readonly OpenFile[]): boolean {
  return (locateFiles(pid, files) ?? []).some(({ location }) => {
    const sessions = (location.device?.layers ?? []).flatMap((layer) => sessionLayer.exec(layer)?.[2] ?? []);
    const isLoggedIn = (id: string) => readAttribute(`/sys/class/iscsi_session/session${id}/state`) === "LOGGED_IN";
    return sessions.length > 0 && !sessions.some(isLoggedIn);
  });
}

function useOf(pid: number, { file, device }: DiskLocation): ClientUse {
  if (device !== undefined) return deviceUse(device.layers);
  return file !== undefined && /^nfs4?$/.test(file.mount.type) ? mountUse(pid, file.mount) : unknownUse;
}

const sessionLayer = /^(.*\/host\d+)\/session(\d+)\//;
const stackingLayer = /\/virtual\/block\/(?:dm-|md)\d+$/;

/** @param classes the directory of sysfs's device classes */
export function deviceUse(layers: readonly string[] | undefined, classes = "/sys/class"): ClientUse {
  const [device] = layers ?? [];
  if (layers === undefined || device === undefined) return unknownUse;
  const disks = layers.filter((layer) => !stackingLayer.test(layer));
  const uses = disks.map((layer) => {
    const [, host, session] = sessionLayer.exec(layer) ?? [];
    if (host !== undefined && session !== undefined) return sessionUse(basename(host), session, classes);
    return { ...unknownUse, isComplete: !backendOf({ device: { id: undefined, layers: [layer] } }).shared };
  });
  return mergeUses([...uses, { paths: [], devices: [device], isComplete: disks.length > 0 }]);
}

/** Only the software initiator uses the kernel's TCP stack. iSER and offloading adapters bypass it. */
function sessionUse(host: string, session: string, classes: string): ClientUse {
  if (readAttribute(`${classes}/scsi_host/${host}/proc_name`) !== "iscsi_tcp") return unknownUse;
  const isBound =
    readAttribute(`${classes}/iscsi_session/session${session}/ifacename`) !== "default" ||
    (readAttribute(`${classes}/iscsi_host/${host}/netdev`) ?? "(null)") !== "(null)";
  const all = attempt(() => readdirSync(`${classes}/iscsi_connection`)) ?? [];
  const portals = all
    .filter((name) => name.startsWith(`connection${session}:`))
    .flatMap((name) => {
      const read = (attribute: string) => readAttribute(`${classes}/iscsi_connection/${name}/${attribute}`);
      // A target may redirect a login. The current address can be read only while the session is connected.
      const [address, port] = [read("address"), read("port")];
      const configured = pathTo(read("persistent_address"), read("persistent_port"));
      return address === undefined || port === undefined ? [configured] : [configured, pathTo(address, port)];
    });
  const paths = portals.flatMap((path) => (path === undefined ? [] : { ...path, ...(isBound && { isBound }) }));
  return { paths, devices: [], isComplete: paths.length > 0 && paths.length === portals.length };
}

/** Many guests share a mount, and they are inspected together just when the dead-man has the least time. */
const mountCacheMs = 1_000;
const mountUses = new Map<string, { readonly use: ClientUse; readonly untilMs: number }>();

function mountUse(pid: number, { id, point }: Mount): ClientUse {
  const lines = readAttribute(`/proc/${pid}/mountinfo`)?.split("\n") ?? [];
  const fields = lines.find((line) => line.startsWith(`${id} `))?.split(" ") ?? [];
  const [superblock, options] = [fields[2], fields.at(-1)];
  if (options === undefined) return unknownUse;
  const key = `${superblock} ${options}`;
  const nowMs = performance.now();
  for (const [each, { untilMs }] of mountUses) if (untilMs <= nowMs) mountUses.delete(each);
  const cached = mountUses.get(key);
  if (cached !== undefined) return cached.use;
  const statistics = (readAttribute(`/proc/${pid}/mountstats`) ?? "")
    .split(/^device /m)
    .filter((section) => unescapeOctal(/ mounted on (\S+) /.exec(section)?.[1] ?? "") === point)
    .join("");
  if (statistics === "") return unknownUse;
  const use = nfsUse(options, statistics, () => [...tcpConnections().values()]);
  mountUses.set(key, { use, untilMs: nowMs + mountCacheMs });
  return use;
}

const [rpcbindPort, nfsPort] = ["111", "2049"];

/**
 * `nconnect` opens all its connections to one address. With pNFS or session trunking, the server names further
 * addresses at any time.
 * @param statistics the mount's section of mountstats
 */
export function nfsUse(options: string, statistics: string, connections: () => readonly Endpoints[]): ClientUse {
  const option = (name: string) => new RegExp(`(?:^|,)${name}=([^,]+)`).exec(options)?.[1];
  const fixedPort = option("port") === "0" ? undefined : option("port");
  const ports = [fixedPort ?? nfsPort];
  if (fixedPort === undefined && option("vers") === "3") {
    // The client asks rpcbind for the server's port, and asks again when it reconnects.
    const own = [...statistics.matchAll(/^\s*xprt:\s+tcp (\d+) /gm)].map(([, port]) => port);
    const current = connections().filter(({ local }) => own.includes(portOf(local)));
    ports.push(rpcbindPort, ...current.map(({ remote }) => portOf(remote)));
  }
  const paths = [...new Set(ports)].flatMap((port) => pathTo(option("addr"), port) ?? []);
  const hasOneServer = !/\bpnfs=(?!not configured)/.test(statistics) && Number(option("max_connect") ?? 1) === 1;
  return { paths, devices: [], isComplete: paths.length > 0 && hasOneServer && /^tcp6?$/.test(option("proto") ?? "") };
}

function portOf(endpoint: string): string {
  return endpoint.slice(endpoint.lastIndexOf(":") + 1);
}

/** Spells the address as `ip` prints it. A host name, a link-local address and a mapped one name no single route. */
function pathTo(given: string | undefined, port: string | undefined): StoragePath | undefined {
  if (given === undefined || isIP(given) === 0 || !/^[1-9]\d*$/.test(port ?? "")) return undefined;
  const address = isIP(given) === 4 ? given : new SocketAddress({ address: given, family: "ipv6" }).address;
  return /^fe80:|^::ffff:/.test(address) ? undefined : { address, port: Number(port) };
}
