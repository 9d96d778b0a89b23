/** A command that creates or changes a guest ends with that guest's state. */
import { type GuestCommand, guestsOf } from "@berth/agent/commands/command-table";
import type { GuestItem } from "@berth/agent/status/items/status-items";
import { AgentError } from "@berth/runtime/agent-error";
import { type AgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { type OutcomeOptions, wantsData } from "../output/outcomes.ts";
import { guestStateText } from "../views/guest-state.ts";
import { type Progress, waitUntil } from "../waiting/wait.ts";
import { GuestListing } from "./guest-listing.ts";
import { isUp } from "./guest-power.ts";

/** A usual start takes less. A guest that takes longer probably lacks a host. */
const startSeconds = 15;

/** Returns undefined for the commands that print a result of their own. */
function subjectOf(command: GuestCommand): { readonly guest: string; readonly mayStart: boolean } | undefined {
  switch (command.kind) {
    case "new":
      return { guest: command.definition.name, mayStart: true };
    case "clone":
      return { guest: command.name, mayStart: command.down !== true };
    case "import":
      return { guest: guestsOf(command)[0], mayStart: false };
    case "set":
      return { guest: command.guest, mayStart: command.up === true };
    case "attach":
    case "detach":
      return { guest: command.guest, mayStart: false };
    default:
      return undefined;
  }
}

const staysOff = ({ promised, stopped, held_until }: GuestItem) =>
  promised === "down" || (stopped ?? held_until) !== undefined;

export async function noteResult(command: GuestCommand, options: AgentOptions & OutcomeOptions, session: Session) {
  const subject = subjectOf(command);
  if (subject === undefined || wantsData(options)) return;
  const { guest, mayStart } = subject;
  try {
    const client = await connect(options, session);
    let copies: readonly GuestItem[] = [];
    const poll = async (): Promise<Progress> => {
      copies = await new GuestListing(client).copiesOf(guest);
      const isSettled = copies.some((copy) => isUp(copy) || staysOff(copy));
      return isSettled || !mayStart ? { done: true } : { done: false, left: `${guest} does not run yet` };
    };
    const wait = { what: "the start", timeoutSeconds: startSeconds, periodMs: 200, mayTimeOut: true, quiet: true };
    await waitUntil({ ...wait, poll }, session);
    session.note(guestStateText(guest, copies));
  } catch (error) {
    // The job has succeeded, so neither an interrupt nor the loss of the agent may change the exit code.
    if (!(error instanceof CliError || error instanceof AgentError)) throw error;
  }
}
