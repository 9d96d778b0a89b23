import type { StorageBackend } from "../backend.ts";
import { inodeIdentity } from "./identities.ts";

const onDisk = /^(?:ext[234]|xfs|btrfs|zfs|bcachefs|f2fs|jfs|reiserfs|nilfs2|vfat|exfat|ntfs3?|fuseblk|ecryptfs)$/;
const inMemory = /^(?:tmpfs|ramfs|rootfs|devtmpfs|hugetlbfs|overlay|squashfs|erofs|iso9660|udf)$/;
/** Kernel file systems, which store no disks but whose files QEMU may have open. */
const kernel = /^(?:proc|sysfs|cgroup2?|devpts|mqueue|bpf|nsfs|debugfs|tracefs|securityfs|selinuxfs)$/;

export const localFile: StorageBackend = {
  name: "local-file",
  title: "File on a local file system",
  notes: "Live migration copies it; failover cannot.",
  shared: false,
  locksReachPeers: false,
  writesOutliveQemu: false,
  detects: ({ file }) => [onDisk, inMemory, kernel].some((types) => types.test(file?.mount.type ?? "")),
  identity: inodeIdentity,
};
