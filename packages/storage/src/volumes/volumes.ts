import type { XmlElement } from "@berth/domain-xml";
import type { ImageFile } from "../image-files.ts";

export interface Space {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

/** How qemu-img reaches a volume. */
export interface OpenVolume extends ImageFile, AsyncDisposable {
  readonly options?: readonly string[];
}

/**
 * The volumes of one pool. A volume is an ordinary disk, which the storage back ends acquire and fence like any other.
 * A method rejects if the storage cannot be reached; it never takes that for an absent volume.
 */
export interface Volumes {
  /** Undefined if the storage does not report it. */
  space(): Promise<Space | undefined>;
  list(): Promise<readonly string[]>;
  /** A `<disk>` with the volume's driver and source. */
  disk(name: string): XmlElement;
  /** The new volume states its fleet and reads as zeros, and this host may fill it. Rejects if the name is taken. */
  create(name: string, bytes: number, fleet: string): Promise<void>;
  /** The fleets that the volume states. Each replica states its own, and a missing volume none. */
  fleets(name: string): Promise<readonly string[]>;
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
  grow(name: string, bytes: number): Promise<void>;
  /** It can be repeated, and also removes what an interrupted `create` has left. */
  remove(name: string): Promise<void>;
}
