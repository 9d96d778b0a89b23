import type { DeadManFeed, FrozenGuest, Guard, GuestId, HoldbackState, Now } from "@berth/claims";

export interface DeadManHeartbeat {
  readonly pid: number;
  /** Increments with every poll. A restarted dead-man counts from the beginning, with another `pid`. */
  readonly poll: number;
  readonly bootId: string;
  readonly at: Now;
  /** Whether the deadline in the feed has passed or is missing, in which case protected guests are being stopped. */
  readonly expired: boolean;
  /** Boot time at which `expired` was last true. Absent in heartbeats from an earlier release. */
  readonly expiredMs?: number;
  /** Whether the dead-man's libvirt connection works. Without it the dead-man can kill guests but not suspend them. */
  readonly libvirtUp: boolean;
  /** `fed`: the device works, and is fed whenever it is armed. `stopped`: it is not fed, so that the host resets. */
  readonly watchdog: "fed" | "stopped" | "failed" | "absent";
  /** The longest time from a feed to the reset; absent if unknown. */
  readonly watchdogTimeoutMs?: number;
  /** What this host's claims are to state. Absent with `watchdog: none`. */
  readonly guard?: Guard;
  /** The device is open, and is fed for the dead-man's list. @default false */
  readonly isArmed?: boolean;
  /** Messages about what the dead-man lacks, such as priority, watchdog or permission to kill. Empty when healthy. */
  readonly degraded: readonly string[];
  /** Guests that released their disks and have not reacquired them. Read by a restarted dead-man. @default none */
  readonly withoutDisks?: readonly GuestId[];
  /** Guests that the dead-man has frozen. Only the dead-man or its successor may thaw or kill them. @default none */
  readonly frozen?: readonly FrozenGuest[];
  /** The writes that are held back, and the unlisted guests that wait for them. Read by a restarted dead-man. */
  readonly holdback?: HoldbackState;
  /** Guests that must stay paused until the fleet has recorded their change of disks. @default none */
  readonly unrecorded?: readonly GuestId[];
  /** Guests that an operator has resumed and the dead-man has suspended again. @default none */
  readonly undoneResumes?: readonly GuestId[];
}

export type DeadManLiveness =
  | { readonly kind: "alive"; readonly heartbeat: DeadManHeartbeat }
  /** No new heartbeat since the last call, or only a stale one. */
  | { readonly kind: "silent"; readonly ageMs: number }
  /** The heartbeat file is missing, unreadable or from another boot. */
  | { readonly kind: "absent" }
  /** The dead-man's clocks differ from this process's (another time namespace), so it would misinterpret deadlines. */
  | { readonly kind: "other-clocks"; readonly differenceMs: number };

/** The agent's side of the dead-man's files in tmpfs. Synchronous: the files are small and in memory. */
export interface DeadManLink {
  /** Reads the feed that an earlier agent run left in this boot. Undefined if absent or damaged. */
  readFeed(): DeadManFeed | undefined;
  /** Replaces the feed; the dead-man's next poll sees it. @throws AgentError DEAD_MAN_FEED_FAILED */
  writeFeed(feed: DeadManFeed): void;
  /** Call every 100 to 500 ms. Reads the clock after the heartbeat, or preemption would look like a clock mismatch. */
  checkLiveness(clock: () => Now): DeadManLiveness;
}
