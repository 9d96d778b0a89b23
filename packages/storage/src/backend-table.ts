import type { DiskLocation, StorageBackend } from "./backend.ts";
import { clusterFs } from "./backends/cluster-fs.ts";
import { drbd } from "./backends/drbd.ts";
import { localDevice } from "./backends/local-device.ts";
import { localFile } from "./backends/local-file.ts";
import { lvm } from "./backends/lvm.ts";
import { networkFs } from "./backends/network-fs.ts";
import { nfs3 } from "./backends/nfs3.ts";
import { nfs4 } from "./backends/nfs4.ts";
import { qemuNetwork } from "./backends/qemu-network.ts";
import { rbd } from "./backends/rbd.ts";
import { san } from "./backends/san.ts";
import { unknown } from "./backends/unknown.ts";
import type { Mount } from "./mounts.ts";

/** All back ends in detection order: the first that detects a location applies. */
export const storageBackends: readonly StorageBackend[] = [
  nfs4,
  nfs3,
  networkFs,
  clusterFs,
  localFile,
  drbd,
  lvm,
  san,
  localDevice,
  rbd,
  qemuNetwork,
  unknown,
];

export function backendOf(location: DiskLocation): StorageBackend {
  return storageBackends.find((backend) => backend.detects(location)) ?? unknown;
}

const ofMounts = new WeakMap<Mount, StorageBackend>();

/** Whether a mount is known to depend on other machines, so that any access to it may hang. */
export function isRemoteMount(mount: Mount): boolean {
  const backend = ofMounts.get(mount) ?? backendOf({ file: { mount, path: mount.root, local: mount.point } });
  ofMounts.set(mount, backend);
  return backend.shared && backend !== unknown;
}

/** Unknown FUSE file systems count too, because they depend on a process and often on a server. */
export function canHang(mount: Mount): boolean {
  return isRemoteMount(mount) || /^fuse(?:\.|$)/.test(mount.type);
}
