import type { HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { type Reachability, reachabilityByHost } from "../status/views/reachability.ts";
import { hasQuorum, refusal } from "./host-checks.ts";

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

/** A member that was never reached is ignored: its release is unknown, and it must ask the voters first. */
export function membersWithout(feature: string, snapshot: AgentSnapshot): readonly HostId[] {
  const isOlder = ({ self, member, peer }: Reachability) =>
    !self &&
    member !== undefined &&
    member.role !== "observer" &&
    peer !== undefined &&
    (peer.state === "incompatible" || (peer.features.length > 0 && !peer.features.includes(feature)));
  return [...reachabilityByHost(snapshot).values()].filter(isOlder).map(({ host }) => host);
}
