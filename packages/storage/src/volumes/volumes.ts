import type { XmlElement } from "@berth/domain-xml";
import type { MirroredVolumes } from "./mirrored-volumes.ts";
import type { VolumeMark } from "./owner-mark.ts";
import type { OpenVolume, Progress } from "./transfer.ts";

export interface Space {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** The unit of allocation, where it matters. */
  readonly extentBytes?: number | undefined;
}

/** What the tasks need to know about a kind of storage. */
export interface Capabilities {
  /** The directory that has the volumes, if they are files. */
  readonly directory?: string;
  /** Whether QEMU itself grows a volume that it has open. */
  readonly isGrownByQemu: boolean;
  /** Whether every host lists all volumes, so that a missing name proves a deletion. */
  readonly isListedEverywhere: boolean;
  /** The pool's rate limit. */
  readonly bytesPerSecond: number | undefined;
}

export interface VolumeSnapshot {
  readonly name: string;
  readonly timestamp: string;
}

/** The snapshots that a storage keeps by itself. */
export interface VolumeSnapshots {
  /** Oldest first. */
  list(volume: string): Promise<readonly VolumeSnapshot[]>;
  change(verb: "create" | "rename" | "rollback" | "rm", volume: string, ...snapshots: string[]): Promise<void>;
  /** No host can start a guest whose volume has another name, which protects a rollback. */
  renameVolume(volume: string, to: string): Promise<void>;
}

/**
 * The volumes of one pool. A volume is an ordinary disk, which the storage back ends acquire and fence like any other.
 * A method rejects if the storage cannot be reached; it never takes that for an absent volume.
 */
export interface Volumes {
  readonly capabilities: Capabilities;
  /** Undefined if the storage has no snapshots of its own. */
  readonly snapshots?: VolumeSnapshots;
  /** Undefined unless each volume has a replica on two hosts. */
  readonly mirror?: MirroredVolumes;
  /** How much of the free space a new volume takes at once, if `usedBytes` of it are filled. */
  takenBytes(volume: { readonly bytes: number; readonly usedBytes: number }, space: Space): number;
  /** Undefined if the storage does not report it. */
  space(): Promise<Space | undefined>;
  list(): Promise<readonly string[]>;
  /** A `<disk>` with the volume's driver and source. */
  disk(name: string): XmlElement;
  /** The new volume has the mark and reads as zeros, and this host may fill it. Rejects if the name is taken. */
  create(name: string, bytes: number, mark: VolumeMark, progress: Progress): Promise<void>;
  /** Each replica has its own mark, and a missing volume none. */
  marks(name: string): Promise<readonly VolumeMark[]>;
  /** Marks a volume of release 0.4.0, unless it has a mark. Each host marks its own replicas instead. */
  adopt?(name: string, mark: VolumeMark): Promise<void>;
  /** False if the volume is missing, or a removal has destroyed its data. */
  isIntact(name: string): Promise<boolean>;
  /** Whether a guest on any machine has the volume open. Only storage that would remove such a volume needs this. */
  isOpen?(name: string): Promise<boolean>;
  /** Makes what was written since `create` durable. @param isInUse whether a guest on this host takes the volume over */
  seal(name: string, isInUse: boolean): Promise<void>;
  /** No guest may have the volume open. */
  open(name: string): Promise<OpenVolume>;
  size(name: string): Promise<number>;
  /** The added part reads as zeros. It can be repeated, and never shrinks the volume. */
  grow(name: string, bytes: number, progress: Progress): Promise<void>;
  /** It can be repeated, and also removes what an interrupted `create` has left. */
  remove(name: string): Promise<void>;
}
