import type { StorageBackend } from "../backend.ts";
import { mountStore } from "../stores.ts";

export const clusterFs: StorageBackend = {
  name: "cluster-fs",
  title: "GFS2, OCFS2",
  notes: "Locking is untested, so Berth does not rely on it.",
  shared: true,
  locksReachPeers: false,
  writesOutliveQemu: true,
  detects: ({ file }) => file?.mount.type === "gfs2" || file?.mount.type === "ocfs2",
  identity: ({ file }, probe) => {
    const id = file && probe.blockDevice(file.mount.source)?.id;
    return id && `${id.replace(/\/+$/, "")}${file?.path}`;
  },
  ...mountStore,
};
