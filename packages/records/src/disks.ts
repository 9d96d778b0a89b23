export interface DiskFingerprint {
  readonly shared: boolean;
  /** Two disks are the same if they share any of these ids. */
  readonly ids: readonly string[];
  readonly inode?: string;
}

/** Changes whenever a regular file is written. */
export interface FileStamp {
  readonly bytes: number;
  readonly modifiedMs: number;
}

/** The result of inspecting a disk's path on one host. */
export interface FoundDisk extends DiskFingerprint {
  readonly status:
    | { readonly is: "present" | "denied" }
    | { readonly is: "missing"; readonly why?: string }
    | { readonly is: "unknown"; readonly why: string };
  /** The file or device, with a pool volume resolved. */
  readonly path?: string;
  /** The mount point of a file, even of a missing one. */
  readonly mount?: string;
  /** The number that this host's kernel has given to the file's file system. */
  readonly device?: string;
  readonly stamp?: FileStamp;
  /** The disk is missing now, but its back end would activate it for a start. */
  readonly awaitsAcquire?: true;
}

export interface FoundFirmware extends FoundDisk {
  /** The unwritable directory that prevents installing a copy, such as one outside the agent's systemd sandbox. */
  readonly readOnlyDirectory?: string;
}

export function isSameDisk(one: DiskFingerprint, other: DiskFingerprint): boolean {
  // A device path identifies a disk only if one of the fingerprints has no other id.
  const isWeak = (id: string) => id.startsWith("/") && one.ids.length > 1 && other.ids.length > 1;
  if (one.ids.some((id) => other.ids.includes(id) && !isWeak(id))) return true;
  // On the NFS server itself the export is a local file system, with the same inode numbers that its clients see.
  return one.shared !== other.shared && one.inode !== undefined && one.inode === other.inode;
}

/** Whether two paths lead to one image on this host. On a share, only the inode shows that they do so through a link. */
export function isSameImage(one: FoundDisk | undefined, other: FoundDisk | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  const isSameFile = one.device !== undefined && one.device === other.device && one.inode === other.inode;
  return (
    isSameFile || (one.path !== undefined && one.path === other.path) || one.ids.some((id) => other.ids.includes(id))
  );
}

export function fingerprintOf({ shared, ids, inode }: DiskFingerprint): DiskFingerprint {
  return { shared, ids, ...(inode !== undefined && { inode }) };
}

export function isFound({ status }: FoundDisk): boolean {
  return status.is === "present" || status.is === "denied";
}

export function sourceAt(path: string) {
  return { type: path.startsWith("/dev/") ? "block" : "file", place: path, servers: [] };
}
