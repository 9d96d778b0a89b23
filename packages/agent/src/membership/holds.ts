/**
 * The active holds, against which operator commands are checked. Safety does not depend on these checks; they only
 * ensure that nothing moves during a hold.
 */

import type { GuestId, HoldOrder, HoldSubject, HostId, HostSummary, OperatorCommand } from "@berth/claims";
import { shellWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";

type Standing = Pick<HostSummary, "holds">;

/** Returns the host's hold or the fleet's, whichever lasts longer. */
export function hostHold({ holds }: Standing, host: HostId | undefined): HoldOrder | undefined {
  const found = holds?.orders.filter(({ subject }) => subject === "fleet" || subject === `host/${host}`);
  return found?.sort((a, b) => b.remainingMs - a.remainingMs)[0];
}

export function guestHold({ holds }: Standing, guest: GuestId): HoldOrder | undefined {
  return holds?.orders.find(({ subject }) => subject === `guest/${guest}`);
}

/** Returns the hold that blocks a command on this host, if any. */
export function holdAgainst(command: OperatorCommand, host: HostId, standing: Standing): HoldOrder | undefined {
  switch (command.kind) {
    case "drain":
      return hostHold(standing, host);
    case "release":
    case "move":
      return guestHold(standing, command.guest) ?? hostHold(standing, host) ?? hostHold(standing, command.to);
    case "claim":
      return guestHold(standing, command.guest) ?? hostHold(standing, host);
    case "retry":
    case "stop":
      return guestHold(standing, command.guest);
    case "change-profile":
    case "change-voters":
      return standing.holds?.orders[0];
    case "reset-quorum":
      return hostHold(standing, host);
    default:
      return undefined;
  }
}

export function subjectText(subject: string): string {
  return subject === "fleet" ? "the fleet" : subject.replace("/", " ");
}

export function endCommand(subject: HoldSubject): string {
  return subject === "fleet" ? "berth hold --end" : `berth hold ${shellWord(subject)} --end`;
}

/** Formats a local time such as `04:00`. No date is needed, since a hold lasts at most a day. */
export function timeOfDay(moment: number | string): string {
  return new Date(moment).toTimeString().slice(0, 5);
}

export function heldText({ subject, remainingMs }: Pick<HoldOrder, "subject" | "remainingMs">): string {
  return `${subjectText(subject)} is held until ${timeOfDay(Date.now() + remainingMs)}`;
}

/** @throws AgentError REFUSED if `hold` is defined */
export function refuseHeld(hold: Pick<HoldOrder, "subject" | "remainingMs"> | undefined): void {
  if (hold === undefined) return;
  throw new AgentError("REFUSED", heldText(hold), {
    remedy: `wait until the hold expires, or end it: ${endCommand(hold.subject)}`,
  });
}
