import type { GuestId, RecordedReplicas, StateVersion } from "@berth/claims";

/** What recognises a disk on any host; see `DiskFingerprint` in `@berth/storage`. */
interface Fingerprint {
  readonly shared: boolean;
  readonly ids: readonly string[];
  readonly inode?: string;
}

/** A disk that the guest writes. Without `ids` the owner could not inspect it. */
export interface RecordedDisk extends Fingerprint {
  readonly target: string;
  readonly source: {
    readonly type: string;
    readonly place: string;
    readonly protocol?: string;
    readonly servers: readonly string[];
  };
  /** Its backing images, nearest first. */
  readonly backing: readonly string[];
}

/** UEFI variables or TPM state on the owner's own disk. */
export interface RecordedFirmware extends Fingerprint {
  readonly kind: "nvram" | "tpm";
  readonly path: string;
  readonly isDirectory: boolean;
  /** By file name, gzip and base64. A secret: absent in the copies that witnesses get, and where the owner could not read it. */
  readonly files?: Readonly<Record<string, string>>;
}

/** The state that a guest last wrote, as its owner recorded it. */
export interface StateRecord extends StateVersion {
  readonly guest: GuestId;
  readonly uuid: string;
  /** libvirt's inactive XML, passwords of displays included. */
  readonly xml: string;
  /** The policy text that is in force in `xml`, and the definition that it produced if that has changed since. */
  readonly policy?: { readonly stated: string; readonly applied?: string };
  readonly disks: readonly RecordedDisk[];
  readonly firmware: readonly RecordedFirmware[];
  /** With network disks: the owner's IP addresses, by which the next owner recognizes its locks. */
  readonly addresses?: readonly string[];
  /** Only where a disk has a replica on each of two hosts. */
  readonly replicas?: readonly RecordedReplicas[];
}
