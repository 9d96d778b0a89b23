import { AgentError, conditionOf } from "@berth/runtime/agent-error";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { type Progress, uninterrupted, waitUntil } from "../waiting/wait.ts";
import { type FleetOptions, stateDirOf } from "./fleet-options.ts";

const timeoutSeconds = 10;

/**
 * Waits until this host's agent uses the member list on disk, so that the operator's next command does not call a host
 * that was just removed. The list is already stored, so an agent that is stopped or late does not fail the command.
 */
export async function awaitMemberList(options: FleetOptions, session: Session): Promise<void> {
  const { openFleetHome } = await import("@berth/fleet/membership/fleet-home");
  const { number } = openFleetHome(await stateDirOf(options, session)).members;
  const poll = async (): Promise<Progress> => {
    const { members, peers } = await (await connect(options, session)).rollout();
    // A signer stays connected to a removed host for a moment.
    const hasFormerPeer = peers.some(({ member }) => members.members.every(({ peerId }) => peerId !== member.peerId));
    if (members.number >= number && !hasFormerPeer) return { done: true };
    return { done: false, left: `this host's agent does not use member list ${number} yet` };
  };
  const wait = { poll, timeoutSeconds, what: "the change", periodMs: 100, quiet: true, signal: uninterrupted };
  await waitUntil(wait, session).catch((error: unknown) => {
    if (!(error instanceof AgentError || error instanceof CliError)) throw error;
    if (error.code === "NOT_DONE_YET" || conditionOf(error) === "RESPONSE_LATE")
      session.note(`warning: member list ${number} is stored, but this host's agent does not use it yet.`);
  });
}
