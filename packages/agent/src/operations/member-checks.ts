import { isVoterCountAllowed, type Voter } from "@berth/claims";
import { levelOf } from "@berth/p2p/transport/protocol-names";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot, RolloutSnapshot } from "../status/agent-snapshot.ts";
import { reachabilityByHost } from "../status/views/reachability.ts";
import { hasQuorum, refusal, requireHost } from "./host-checks.ts";

/** For an `order` that the voters record and spread. */
export function requireVoters(action: string, order: string, snapshot: AgentSnapshot): void {
  const { self } = snapshot;
  const own = reachabilityByHost(snapshot).get(self)?.member;
  if (own === undefined || own.role === "observer")
    throw new AgentError("NOT_AUTHORISED", `${self} is an observer or no longer a member: it cannot ${action}`, {
      remedy: "run it on a host whose role is voter or member",
    });
  if (!own.hypervisor && !snapshot.claims.config.voters.some(({ host }) => host === self))
    throw refusal(`${self} is a witness without a vote, and does not learn of a ${order}`, "run it on another host");
  if (!hasQuorum(snapshot))
    throw refusal(`${self} has no quorum, which has to record the ${order}`, "see `berth status`, or try another host");
}

/** The conditions of `berth fleet voters`. A voter that cannot vote would count against every quorum. */
export function requireVoterSet(voters: readonly Voter[], snapshot: AgentSnapshot, ignoresRoles: boolean): void {
  if (new Set(voters.map(({ host }) => host)).size !== voters.length || !isVoterCountAllowed(voters.length))
    throw refusal("a fleet has 1, 3, 5 or 7 different voters: an even number tolerates no additional failure");
  const current = snapshot.claims.config.voters;
  for (const { host, voter } of voters) {
    if (current.some((each) => each.host === host && each.voter === voter)) continue;
    const { member, isReachable } = requireHost(host, snapshot);
    if (member?.disk !== voter)
      throw refusal(`${voter} is not the disk of ${host}`, "`berth fleet members -o wide` lists each host's disk.");
    if (!ignoresRoles && member.role !== "voter")
      throw refusal(`${host} has the role ${member.role}`, `Run \`berth fleet role ${host} voter\` first.`);
    if (!isReachable) throw refusal(`${host} is unreachable, so it cannot become a voter`, "Start its agent first.");
  }
}

/**
 * Refuses `what` until every member has a protocol level. A member that was never reached is ignored: its release is
 * unknown, and it must ask the voters first.
 */
export function requireLevel(level: number, what: string, rollout: RolloutSnapshot): void {
  const older = membersBelow(level, rollout);
  if (older.length > 0)
    throw refusal(`the release on ${older.join(", ")} is too old for ${what}`, "Upgrade Berth there first.");
}

/** @until 0.7.0: the commands of release 0.5.0 would copy the tag `berth_id` to other guests. */
export function writesIds(rollout: RolloutSnapshot): boolean {
  return hasLevel(6, rollout);
}

export function hasLevel(level: number, rollout: RolloutSnapshot): boolean {
  return membersBelow(level, rollout).length === 0;
}

function membersBelow(level: number, { self, peers }: RolloutSnapshot): readonly string[] {
  return peers
    .filter(({ member }) => member.hostId !== self && member.role !== "observer")
    .filter(({ state, features }) => state === "incompatible" || (features.length > 0 && levelOf(features) < level))
    .map(({ member }) => member.hostId);
}
