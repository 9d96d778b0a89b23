/**
 * The last host may leave a fleet while its guests keep running. No other host could start them, so the dead-man stops
 * watching them and the agent exits before its lease expires.
 */
import type { Configuration, GuestId, HostId } from "@berth/claims";
import type { MemberDocument } from "@berth/p2p/member-document";
import type { DeadManLink } from "../dead-man/dead-man-link.ts";

export interface LastHost {
  readonly self: HostId;
  readonly members: MemberDocument;
  readonly config: Configuration;
  /** Guests with an action in progress. Leaving now could leave them paused. */
  readonly busy: readonly GuestId[];
}

export function whyNotLeave({ self, members, config, busy }: LastHost): string | undefined {
  const others = members.members.map(({ hostId }) => hostId).filter((host) => host !== self);
  if (others.length > 0) return `${others.join(", ")} are also members of the fleet, and may start its guests`;
  const voters = config.voters.map(({ host }) => host).filter((host) => host !== self);
  if (voters.length > 0) return `${voters.join(", ")} are still voters: try again in a few seconds`;
  return busy.length > 0 ? `${busy.join(", ")} are being started or changed: try again when that is done` : undefined;
}

/** The dead-man pauses no guest from its next poll on. @throws AgentError DEAD_MAN_FEED_FAILED */
export function freeGuests(link: DeadManLink): void {
  const feed = link.readFeed();
  if (feed !== undefined) link.writeFeed({ ...feed, guests: [] });
}
