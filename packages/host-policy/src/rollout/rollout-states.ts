import type { HostId } from "@berth/claims";
import type { FleetMember } from "@berth/p2p/member-document";
import type { MemberStatus } from "@berth/p2p/peer-network";
import type { RolloutView } from "@berth/p2p/pushed-policy";

/**
 * `current`: the host follows the newest policy meant for it. `keeps`: the host follows no policy (a witness or
 * observer). `waits`: a trial is running on another host. `unheard`: the host is unreachable. `own`: no policy was
 * pushed.
 */
export type RolloutState = "current" | "behind" | "refused" | "waits" | "unheard" | "own" | "keeps";

export interface HostRollout {
  readonly host: HostId;
  readonly state: RolloutState;
  /** Number of the policy that the host follows; null if it follows its own files or has not reported. */
  readonly number: number | null;
  readonly reason?: string;
}

export interface RolloutSources {
  readonly self: HostId;
  readonly members: readonly FleetMember[];
  readonly peers: readonly MemberStatus[];
  readonly rollout: RolloutView;
}

export function rolloutStates(sources: RolloutSources): readonly HostRollout[] {
  return sources.members.map((member) => stateOf(member, sources));
}

function stateOf(
  { hostId: host, role, hypervisor }: FleetMember,
  { self, peers, rollout: { newest, hosts } }: RolloutSources,
): HostRollout {
  const status = hosts.get(host);
  const number = status === undefined || status.inForce === 0 ? null : status.inForce;
  if (role === "observer") return { host, state: "keeps", number, reason: "observers receive no policy" };
  const peer = peers.find(({ member }) => member.hostId === host);
  if (host !== self && peer?.state !== "up") {
    return { host, state: "unheard", number, reason: "unreachable; it receives the newest policy when it returns" };
  }
  if (!hypervisor) return { host, state: "keeps", number, reason: "a witness needs no policy, and only relays it" };
  if (newest === undefined) return { host, state: "own", number };
  if (newest.first !== undefined && newest.first !== host) {
    return { host, state: "waits", number, reason: `policy ${newest.number} is applied on ${newest.first} first` };
  }
  if (status?.refusal !== undefined && status.newest === newest.number) {
    return { host, state: "refused", number, reason: status.refusal };
  }
  return { host, state: number === newest.number ? "current" : "behind", number };
}
