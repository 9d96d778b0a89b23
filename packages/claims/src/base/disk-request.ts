import type { StateVersion } from "./state-version.ts";
import type { GuestId } from "./types.ts";

/** Asks whether an owned guest may begin to write to a further disk (protocol, step 13). */
export interface DiskRequest {
  /** Unique within the agent run. */
  readonly id: number;
  /** The key of the disk's register. Undefined if the disk has none. */
  readonly identity: string | undefined;
  /** The other guests that have the disk attached, according to their state records. */
  readonly users: readonly GuestId[];
  /** The guest's own record that names the disk. The voters must have its version before the disk is attached. */
  readonly announcedIn?: StateVersion | undefined;
  readonly releasedIn?: DiskRelease | undefined;
}

/** A record in which the holder of a disk's register has the disk neither attached nor in its definition. */
export interface DiskRelease extends StateVersion {
  readonly guest: GuestId;
}

export interface TakenDisk {
  readonly identity: string;
  readonly heldBy: GuestId;
}

export interface DiskResponse {
  readonly id: number;
  /** What the disk waits for. Undefined if it may be attached. */
  readonly obstacle: string | undefined;
  /** The other guest that holds the disk's register. */
  readonly heldBy?: GuestId | undefined;
}
