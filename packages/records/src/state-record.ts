import type { GuestId, RecordedReplicas, StateVersion } from "@berth/claims";
import type { DiskFingerprint } from "./disks.ts";
import type { RecordExtension } from "./record-extension.ts";

/** A writable disk. `ids` is empty if the owner could not inspect it. `source.place` is its path or name. */
export interface RecordedDisk extends DiskFingerprint {
  readonly target: string;
  readonly source: {
    readonly type: string;
    readonly place: string;
    readonly protocol?: string;
    readonly servers: readonly string[];
  };
  /** The disk's backing images, nearest first. */
  readonly backing: readonly string[];
}

/** UEFI variables or TPM state on the owner's own disk. */
export interface RecordedFirmware extends DiskFingerprint {
  readonly kind: "nvram" | "tpm";
  readonly path: string;
  readonly isDirectory: boolean;
  /** Contents by name, gzipped and in base64. Absent if unreadable, and on witnesses because they are secret. */
  readonly files?: Readonly<Record<string, string>>;
}

/** Stored and sent, so its field names are fixed. */
export interface StateRecord extends StateVersion {
  readonly guest: GuestId;
  readonly uuid: string;
  /** libvirt's inactive XML, including display passwords. */
  readonly xml: string;
  /**
   * `stated` is the policy text that is in force in `xml`. `applied` is the definition that it produced, if `xml` has
   * changed since.
   */
  readonly policy?: { readonly stated: string; readonly applied?: string };
  readonly disks: readonly RecordedDisk[];
  readonly firmware: readonly RecordedFirmware[];
  /** The owner's IP addresses, by which the next owner recognizes its locks. Set for guests with network disks. */
  readonly addresses?: readonly string[];
  /** Set only if a disk is replicated between two hosts. */
  readonly replicas?: readonly RecordedReplicas[];
  /** Stored and sent as a comment at the end of `xml`, which every release keeps and forwards. */
  readonly extension?: RecordExtension;
}

export interface StoredRecord extends StateRecord {
  /** Whether this host's hypervisor has the recorded state or a newer one. */
  readonly applied: boolean;
}

/** Whether the record includes all local firmware state. A witness's copy does not. */
export function isComplete({ firmware }: StateRecord): boolean {
  return firmware.every(({ shared, files }) => shared || files !== undefined);
}

/** Returns the disks and the shared directories that the guest writes to. */
export function storageOf({ disks, extension }: Pick<StateRecord, "disks" | "extension">): readonly DiskFingerprint[] {
  return [...disks, ...(extension?.shares ?? [])];
}

/** A record that an earlier release has begun states no id, so every host derives the same one from it. */
export function idOf({ uuid, extension }: Pick<StateRecord, "uuid" | "extension">): string {
  if (extension?.off === "deleted" && extension.deletedId !== undefined) return extension.deletedId;
  return extension?.id ?? `${uuid}.${extension?.deletedEpoch ?? 0}`;
}
