import type { OwnLease } from "./extender-types.ts";
import type { GuestId, HostId, KnownHost } from "./types.ts";

/** What a voter has stored about the hosts of the configuration that it serves. */
export interface StandingVotes {
  readonly cfg: number;
  readonly hosts: readonly (KnownHost & { readonly host: HostId })[];
}

/** A guest that should be running, and that no other host can claim while this host has its lease. */
export interface StandbyGuest {
  readonly guest: GuestId;
  readonly uuid: string;
  /** The standby of release 0.5.0 needs this list, and may read the charter during an upgrade. @until 0.7.0 */
  readonly successors: readonly [];
  /** No other host takes the guest, even if this host loses its lease. */
  readonly isPinned?: true;
}

/** Everything that the standby may do once the agent has ended (protocol, step 24). It is kept in tmpfs. */
export interface StandbyCharter {
  /** The lease's deadline is in the dead-man's file, so that a renewal does not change the charter. */
  readonly lease?: Omit<OwnLease, "validUntil"> | undefined;
  readonly votes?: StandingVotes | undefined;
  readonly guests: readonly StandbyGuest[];
}

/** A standby continues its agent's run number. It numbers its requests from here, which no agent run reaches. */
export const firstStandbyAttempt = 2 ** 40;

/**
 * A standby numbers its requests from here once the tools of its agent's jobs have ended (protocol, step 25). Standbys
 * of release 0.4.0 never reach this number, and voters of that release take it for any other.
 */
export const firstEndedAttempt = 2 ** 41;
