import type { GuestDisk } from "@berth/domain-xml";
import type { BlockDevice } from "./block-device.ts";
import type { ResolvedPath } from "./mounts.ts";

export type DiskSource = Pick<GuestDisk, "type" | "place" | "protocol" | "servers">;

/** Where a disk's data is. At most one member is set; none if the disk could not be located. */
export interface DiskLocation {
  readonly file?: ResolvedPath | undefined;
  readonly device?: BlockDevice | undefined;
  /** QEMU itself is the storage's client. */
  readonly network?: DiskSource;
}

/** A host's view of its storage. Functions throw if a path cannot be read, and return undefined if it does not exist. */
export interface StorageProbe {
  readonly fileId: (path: string) => string | undefined;
  readonly blockDevice: (path: string) => BlockDevice | undefined;
}

/** One kind of storage. To add one, write a file in `backends/` and list it in `backend-table.ts`. */
export interface StorageBackend {
  readonly name: string;
  /** Title and notes are the manual's text for this back end. */
  readonly title: string;
  readonly notes: string;
  /** Other hosts may reach the same data. */
  readonly shared: boolean;
  /** QEMU's image lock can be relied on to keep out a writer on another host. */
  readonly locksReachPeers: boolean;
  /** The kernel may still deliver writes to shared storage after QEMU was killed: only a reset or a fence stops them. */
  readonly writesOutliveQemu: boolean;
  /** Does no I/O. */
  detects(location: DiskLocation): boolean;
  /**
   * A string that is equal on all hosts for one disk and different for every other disk; undefined if there is none.
   * Its hash is a key in the voters' registers, shared with hosts on other releases: it must never change.
   */
  identity(location: DiskLocation, probe: StorageProbe): string | undefined;
}
