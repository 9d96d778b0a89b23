/** Decides what a host does about its replica of a pool's volume. No action initializes, overwrites or deletes data. */

export interface LocalVolume {
  /** DRBD's states, such as `Connected`, `Primary` and `UpToDate`. Undefined while the replica is down. */
  readonly state:
    | { readonly connection: string; readonly role: string; readonly disk: string; readonly peerDisk: string }
    | undefined;
  /** Whether it has been up in this run of the agent. An operator takes a replica down to work on it. */
  readonly hasBeenUp: boolean;
  /** Whether a job concerns the volume or its guest, which may be about to get it. */
  readonly isInJob: boolean;
  /** Whether its logical volumes are active, and the last read of them has failed. */
  readonly hasDeadDisk: boolean;
  /** Whether the rejoiner reconnects it, which also knows when to discard a stale replica. */
  readonly isRejoined: boolean;
  readonly hasLinkAddress: boolean;
  /** Whether Berth has promoted it, for a guest that no longer has it or for a job that has ended. */
  readonly isLeftPrimary: boolean;
  /** This searches all processes, so it is asked last. */
  isOpen(): boolean;
}

export type Upkeep = "start" | "connect" | "demote" | "detach" | "unmap";

export function upkeepOf(volume: LocalVolume): Upkeep | undefined {
  const { state, hasDeadDisk } = volume;
  if (hasDeadDisk && (state === undefined || state.disk === "Diskless")) return "unmap";
  // The error may pass, so the only copy of the data stays attached.
  if (hasDeadDisk && state?.peerDisk === "UpToDate") return "detach";
  if (state === undefined) return volume.hasBeenUp ? undefined : "start";
  // A primary that loses its peer suspends its I/O, and then hangs every program that reads it, such as LVM.
  if (state.role === "Primary" && volume.isLeftPrimary && !volume.isInJob && !volume.isOpen()) return "demote";
  return state.connection === "StandAlone" && !volume.isRejoined && volume.hasLinkAddress ? "connect" : undefined;
}
