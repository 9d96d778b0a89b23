/** What the creation, deletion and revert of a snapshot have in common. */
import { Refusal } from "../../refusal.ts";
import type { Task } from "../../task.ts";
import type { FilePorts, JobFile } from "./job-files.ts";

export type Recovered = "done" | "undone" | { readonly kept: string };

/** `running`: this host owns the guest and has its process. `stopped`: it is kept off, and this host is its home. */
export type GuestPlace = "running" | "stopped" | "elsewhere";

/** An overlay of an external snapshot. Stored, so its field names are fixed. */
export interface JobOverlay extends JobFile {
  readonly target: string;
  readonly base: string;
  readonly baseFormat: string;
}

/** The images of each disk, topmost first, by its target. */
export type Chains = ReadonlyMap<string, readonly string[]>;

export interface SnapshotPorts extends Pick<FilePorts, "inspect" | "remove"> {
  /** The guest's name as an argument of a command. */
  readonly guestWord: string;
  /** Also waits for the end of any call that an interrupted run has left in libvirt. */
  locate(): Task<GuestPlace>;
  /** Waits until the state record has libvirt's disks and snapshots and, for a running guest, a quorum requires it. */
  record(): Task;
  /** Throws if the job was cancelled, or this host may no longer run it. */
  checkCancelled(): void;
  warn(text: string): void;
}

export interface OverlayPorts extends SnapshotPorts {
  /** Reads the live definition, or the persistent one of a guest that is off. */
  chains(): Task<Chains>;
  /**
   * Creates an empty overlay atomically, and replaces no file. It gets the modification time of its base, so that it
   * keeps no host from starting the guest on that base. Returns false if the agent lacks permission.
   */
  createOverlay(overlay: JobOverlay): Task<boolean>;
  /** Removes what an interrupted `createOverlay` has left. */
  removeDraft(overlay: JobOverlay): Task;
}

/** Only one host has a guest's snapshot metadata. @throws Refusal on any other */
export function* requireGuest(ports: SnapshotPorts): Task<"running" | "stopped"> {
  const place = yield* ports.locate();
  if (place !== "elsewhere") return place;
  throw new Refusal(`it continues when the guest's host is back, or after \`berth start ${ports.guestWord}\``);
}
