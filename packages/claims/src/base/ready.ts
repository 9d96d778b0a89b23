/**
 * The output of a host's state machine: a batch that is executed strictly in this order.
 *
 * persist (write to disk) -> feed (replace the dead-man's file) -> send -> act
 *
 * No message of a batch is sent before all its records are durable, and no guest is started or resumed before the
 * dead-man knows of it. Batches are executed in the order in which they were taken; only lease traffic and suspends may
 * overtake unrelated writes (`loop/host-loop.ts`).
 */

import type { Message } from "../formats/messages.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { ExtenderCommand } from "./extender-types.ts";
import type { StandbyGuest } from "./standby-types.ts";
import type { StateVersion } from "./state-version.ts";
import type { Deadline } from "./time.ts";
import type { GuestId, HostId, OnIsolated, ProcessIdentity } from "./types.ts";

/** `to: "*"` goes once to all peers, but not to the sender. A message to this host is delivered locally. */
export interface Send {
  readonly to: HostId | "*";
  readonly message: Message;
}

/** `id` counts up within an agent run. A guest has one action at a time, apart from a forced suspend or destroy. */
export type Action = {
  readonly id: number;
  readonly guest: GuestId;
  readonly why: string;
} /** `restores`: the memory saved on this host is as recent as the disks and is restored; otherwise it is discarded. @default false */ & (
  | {
      readonly kind: "start-paused";
      readonly restores?: true;
      /** The start must fail unless this host has this state record or a newer one. */
      readonly requires?: StateVersion;
    }
  /** Must not begin once `notAfter` has passed on either clock; report `too-late` instead. */
  | { readonly kind: "resume"; readonly notAfter: Deadline }
  | { readonly kind: "suspend" }
  /** Asks the guest to shut down. The state machine follows with `destroy` if it does not. */
  | { readonly kind: "shutdown" }
  | { readonly kind: "destroy" }
  /** Cuts `host` off from the guest's disks. With `needsPowerOff`, only switching that host off counts. */
  | { readonly kind: "fence-disk"; readonly host: HostId; readonly inc: number; readonly needsPowerOff?: true }
  | { readonly kind: "clear-autostart" }
  /**
   * Gets a ticket from `to` and live-migrates the guest there, to arrive paused. The outcome is `done` only if the
   * destination's copy is complete and the local copy has stopped permanently. There is no timeout.
   */
  | { readonly kind: "move"; readonly to: HostId; readonly pausedByHand?: boolean; readonly liveOnly?: true }
  | { readonly kind: "cancel-move" }
);

/** A guest that the dead-man must stop when the lease expires. Stored in the dead-man's file. */
export interface FeedGuest {
  readonly guest: GuestId;
  readonly uuid: string;
  readonly process?: ProcessIdentity;
  /** A resume may still take effect, so a suspend proves nothing; only a freeze or the process's exit does. */
  readonly resumeInFlight: boolean;
  readonly onIsolated: OnIsolated;
  /** The owned guest is not resumed under the lease: policy, an operator or the hypervisor keeps it paused. */
  readonly staysPaused?: true;
  /**
   * The incarnation whose lease is in this file owns the guest. Only such a guest is frozen and thawed; any other
   * frozen guest is killed. @default false
   */
  readonly owned?: true;
  /** Asks the dead-man to freeze the guest despite a valid lease, and never to thaw it once that is confirmed. */
  readonly surrender?: true;
}

/** The content of the dead-man's tmpfs file, which is replaced atomically (write, then rename). */
export interface DeadManFeed {
  readonly bootId: string;
  /** The incarnation that holds the lease. Releases up to 0.2.0+500fbbe do not write it. */
  readonly inc?: number;
  /** The incarnation is fenced, and cannot end because the dead-man holds writes back. @default false */
  readonly isFenced?: true;
  readonly deadline: Deadline;
  /** While the incarnation has had no lease: when (boot time) the last lease of this boot ended. */
  readonly endedMs?: number;
  readonly killMs: number;
  readonly stopMs: number;
  /** W. Release 0.5.0 does not write it. */
  readonly watchdogMs?: number;
  readonly pollMs: number;
  readonly guests: readonly FeedGuest[];
}

export type DeadManTimes = Pick<DeadManFeed, "killMs" | "stopMs" | "watchdogMs" | "pollMs">;

/** An entry for the log, `berth events` and alarms. `code` is stable; `text` may change. */
export interface LogEvent {
  readonly level: "info" | "warning" | "alarm";
  readonly code: string;
  readonly text: string;
  readonly guest?: GuestId;
  readonly host?: HostId;
  /** `CLAIMED`: the epoch of the new claim. */
  readonly epoch?: number;
  /** `JOB`: the job's command, as typed after `berth`. */
  readonly command?: string;
}

/** Executed in the order given above. `keeper` holds the lease extender's commands, and `notes` the log events. */
export interface Ready {
  readonly persist: readonly DurableRecord[];
  readonly feed?: DeadManFeed | undefined;
  readonly send: readonly Send[];
  readonly act: readonly Action[];
  readonly keeper?: readonly ExtenderCommand[] | undefined;
  /** The guests of the standby's charter, if they have changed. They do not wait for the disk. */
  readonly standbyGuests?: readonly StandbyGuest[];
  readonly notes: readonly LogEvent[];
  /** The latest time (boot time) for the next `wake` event; absent before `start`. */
  readonly nextWakeMs?: number | undefined;
}
