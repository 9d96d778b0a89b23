import type { MemberChange } from "@berth/fleet/membership/member-changes";
import { connect } from "../core/agent-session.ts";
import { requesterName } from "../core/operation.ts";
import type { Session } from "../core/session.ts";
import type { FleetOptions } from "./fleet-options.ts";
import { type ForceOptions, hasCode } from "./preconditions.ts";

/**
 * Checks whether an edit of the member list would change the voters while a standby keeps guests. The agent postpones
 * such a change, so with `--force` the returned function requests it. Call that once the list is signed.
 *
 * @throws AgentError REFUSED
 */
export async function checkVoterChange(
  edit: MemberChange,
  options: FleetOptions & ForceOptions,
  session: Session,
): Promise<() => Promise<unknown>> {
  const nothing = () => Promise.resolve();
  try {
    const client = await connect(options, session);
    const { claims, self, peers, members } = await client.snapshot();
    if (claims.standbysWithGuests === undefined || edit.kind === "refused") return nothing;
    const { chooseVoters } = await import("@berth/fleet/membership/voter-choice");
    const { refuseUnderStandby } = await import("@berth/fleet/membership/standby-refusal");
    const up = new Set([self, ...peers.flatMap(({ member, state }) => (state === "up" ? member.hostId : []))]);
    const voters = chooseVoters({ members: edit.kind === "changed" ? edit.body : members, config: claims.config, up });
    if (voters === undefined) return nothing;
    if (options.force !== true) refuseUnderStandby(claims);
    const operator = options.operator ?? requesterName(session);
    return () => client.operate({ command: { kind: "change-voters", voters: [...voters], force: true }, operator });
  } catch (error) {
    if (hasCode(error, "AGENT_UNREACHABLE")) return nothing;
    throw error;
  }
}
