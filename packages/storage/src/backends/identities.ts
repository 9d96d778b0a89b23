import type { DiskLocation, StorageProbe } from "../backend.ts";

export function inodeIdentity({ file }: DiskLocation, probe: StorageProbe): string | undefined {
  const id = file && probe.fileId(file.local);
  return id && `file ${id}`;
}

export function deviceIdentity({ device }: DiskLocation): string | undefined {
  return device?.id && `device ${device.id}`;
}

/** Trailing slashes are dropped, so that a mount of `server:/export` and one of `server:/` agree. */
export function exportIdentity({ file }: DiskLocation): string | undefined {
  return file && `${file.mount.source.toLowerCase().replace(/\/+$/, "")}${file.path}`;
}

export function networkIdentity({ network }: DiskLocation): string | undefined {
  if (network === undefined || network.servers.some((server) => server.startsWith("/"))) return undefined;
  const { protocol = "", place, servers } = network;
  // These protocols' names are unique without a server, and each guest may list a different server.
  if (/^(?:rbd|iscsi|gluster|sheepdog)$/.test(protocol)) return `${protocol} ${place}`;
  return protocol === "nfs" ? `${servers[0]}:${place}` : `${protocol} ${servers[0] ?? ""} ${place}`;
}
