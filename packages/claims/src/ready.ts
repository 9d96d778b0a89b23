/**
 * What comes out of a host's machine: one batch, carried out strictly in order.
 *
 *   persist (all on the disk)  ->  feed (the dead-man's file replaced)  ->  send  ->  act
 *
 * Nothing of a batch is sent before all of its records are durable, and no guest is started or resumed before the
 * dead-man knows of it. Batches are carried out in the order in which they were taken; only what concerns the lease may pass
 * unrelated writes (`loop/host-loop.ts`).
 */

import type { ExtenderCommand } from "./lease-extender/types.ts";
import type { Message } from "./messages.ts";
import type { DurableRecord } from "./records.ts";
import type { StateVersion } from "./state-version.ts";
import type { Deadline } from "./time.ts";
import type { GuestId, HostId, OnIsolated, ProcessIdentity } from "./types.ts";

/** `to: "*"` goes to every peer (published once), never back to the sender. `to` oneself is delivered locally. */
export interface Send {
  readonly to: HostId | "*";
  readonly message: Message;
}

/** Something to do with a guest. `id` grows by one within a life; one act per guest is under way, force apart. */
export type Action = {
  readonly id: number;
  readonly guest: GuestId;
  readonly why: string;
} /** `restores`: memory that was saved here is as new as the disks and is used; otherwise it is dropped. @default false */ & (
  | {
      readonly kind: "start-paused";
      readonly restores?: true;
      /** The start must fail unless this host has this state record or a newer one. */
      readonly requires?: StateVersion;
    }
  /** Not to be begun once `notAfter` has passed on either clock: report it as `too-late` instead. */
  | { readonly kind: "resume"; readonly notAfter: Deadline }
  | { readonly kind: "suspend" }
  /** Ask the guest to stop; the machine follows with `destroy` when it does not. */
  | { readonly kind: "shutdown" }
  | { readonly kind: "destroy" }
  /** Have the operator's command keep `host` from the guest's disks. */
  | { readonly kind: "fence-disk"; readonly host: HostId; readonly inc: number }
  | { readonly kind: "clear-autostart" }
  /** Get a ticket from `to` and send the guest there, to arrive paused. `done` only when that copy is whole and this one is stopped for good. It has no time limit. */
  | { readonly kind: "move"; readonly to: HostId; readonly pausedByHand?: boolean; readonly liveOnly?: true }
  /** Make the move under way fail. */
  | { readonly kind: "cancel-move" }
);

/** One guest that the dead-man must stop. */
export interface FeedGuest {
  readonly guest: GuestId;
  readonly uuid: string;
  readonly process?: ProcessIdentity;
  /** A resume was ordered and its end not seen: it may still land, so a suspend proves nothing and only a kill does. */
  readonly resumeInFlight: boolean;
  readonly onIsolated: OnIsolated;
  /** Owned here, and it is not resumed under the lease: policy, an operator or its hypervisor keeps it paused. @default false */
  readonly staysPaused?: true;
  /**
   * The incarnation whose lease this file carries has its claim. Only such a guest is frozen and thawed; a frozen one without it is killed.
   * Earlier releases never set it. @default false
   */
  readonly owned?: true;
  /** Freeze it although the lease is valid, and once that is confirmed never thaw it. @default false */
  readonly surrender?: true;
}

/** The dead-man's tmpfs file, replaced as a whole (write, rename). */
export interface DeadManFeed {
  readonly bootId: string;
  /** The incarnation whose lease this is; releases up to 0.2.0 do not write it. */
  readonly inc?: number;
  /** The lease's end: the one absolute deadline. */
  readonly deadline: Deadline;
  readonly killMs: number;
  readonly stopMs: number;
  readonly pollMs: number;
  readonly guests: readonly FeedGuest[];
}

export type DeadManTimes = Pick<DeadManFeed, "killMs" | "stopMs" | "pollMs">;

/** For the log, `berth events` and alarms. `code` is stable, `text` is free to change. */
export interface LogEvent {
  readonly level: "info" | "warning" | "alarm";
  readonly code: string;
  readonly text: string;
  readonly guest?: GuestId;
  readonly host?: HostId;
}

/** One batch, in the order above. */
export interface Ready {
  readonly persist: readonly DurableRecord[];
  /** Present when the dead-man's file must be replaced. */
  readonly feed?: DeadManFeed | undefined;
  readonly send: readonly Send[];
  readonly act: readonly Action[];
  readonly keeper?: readonly ExtenderCommand[] | undefined;
  readonly notes: readonly LogEvent[];
  /** Boot-time moment of the next `wake` at the latest; absent before `start`. */
  readonly nextWakeMs?: number | undefined;
}
