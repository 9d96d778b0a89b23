/** Like all setup functions of the lab, these must be run again after a reboot. */
import type { Machine } from "./machine.ts";

/** The exported directory on the server, on tmpfs. */
export const nfsExport = "/mnt/export";

const startRpc = `
  mkdir -p /run/rpcbind /var/lib/nfs/{sm,sm.bak,v4recovery,rpc_pipefs}
  grep -q ^_rpc: /etc/passwd || echo _rpc:x:990:65534::/run/rpcbind:/bin/false >>/etc/passwd
  [ -e /run/rpcbind.lock ] || { rpcbind; rpc.statd; }`;

/** Serves NFSv3 and NFSv4. The minimum lease is 10 s. */
export async function startNfsServer(
  server: Machine,
  { leaseSeconds = 90, squash = "no_root_squash" } = {},
): Promise<void> {
  await server.run(`
    modprobe nfsd; mount -t nfsd nfsd /proc/fs/nfsd
    mkdir ${nfsExport}; mount -t tmpfs tmpfs ${nfsExport}
    ${startRpc}
    touch /var/lib/nfs/{etab,rmtab}
    exportfs -i -o rw,sync,${squash},no_subtree_check,fsid=0 10.78.0.0/24:${nfsExport}
    rpc.mountd
    rpc.nfsd --grace-time 10 --lease-time ${leaseSeconds} 4`);
}

/** Returns the mount point: `/mnt/nfs3` or `/mnt/nfs4`. `options` are further mount options, such as `nolock`. */
export async function mountNfs(
  client: Machine,
  server: Machine,
  version: 3 | 4,
  options: readonly string[] = [],
): Promise<string> {
  const mountPoint = `/mnt/nfs${version}`;
  const [path, versionOption] = version === 3 ? [nfsExport, "vers=3"] : ["/", "vers=4.2"];
  await client.run(`
    modprobe nfsv${version}
    ${version === 3 ? startRpc : ""}
    mkdir ${mountPoint}
    mount.nfs ${server.name}:${path} ${mountPoint} -o ${[versionOption, ...options].join(",")}`);
  return mountPoint;
}
