/** Safety does not depend on these checks of operator commands; they only ensure that nothing moves during a hold. */

import type { GuestId, HoldOrder, HoldSubject, HostId, HostSummary, OperatorCommand } from "@berth/claims";
import { shellWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";

type HoldState = Pick<HostSummary, "holds">;

export function hostHold({ holds }: HoldState, host: HostId | undefined): HoldOrder | undefined {
  const found = holds?.orders.filter(({ subject }) => subject === "fleet" || subject === `host/${host}`);
  return found?.sort((a, b) => b.remainingMs - a.remainingMs)[0];
}

export function guestHold({ holds }: HoldState, guest: GuestId): HoldOrder | undefined {
  return holds?.orders.find(({ subject }) => subject === `guest/${guest}`);
}

export function holdAgainst(command: OperatorCommand, host: HostId, state: HoldState): HoldOrder | undefined {
  switch (command.kind) {
    case "drain":
      return hostHold(state, host);
    case "release":
    case "move":
      return guestHold(state, command.guest) ?? hostHold(state, host) ?? hostHold(state, command.to);
    case "claim":
      return guestHold(state, command.guest) ?? hostHold(state, host);
    case "retry":
    case "stop":
      return guestHold(state, command.guest);
    case "change-profile":
    case "change-voters":
      return state.holds?.orders[0];
    case "reset-quorum":
      return hostHold(state, host);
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

/** No date is needed, since a hold lasts at most a day. */
export function timeOfDay(time: number | string): string {
  return new Date(time).toTimeString().slice(0, 5);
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
