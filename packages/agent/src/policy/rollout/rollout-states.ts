/** How far a pushed policy has come, host by host: a pure reading of what is known. */
import type { HostId } from "@berth/claims";
import type { FleetMember } from "@berth/p2p/member-document";
import type { MemberStatus } from "@berth/p2p/peer-network";
import type { RolloutView } from "@berth/p2p/pushed-policy";

/** `current`: it follows the newest that is for it. `keeps`: it follows none, and passes it on. */
export type RolloutState = "current" | "behind" | "refused" | "waits" | "unheard" | "too-old" | "own" | "keeps";

export interface HostRollout {
  readonly host: HostId;
  readonly state: RolloutState;
  /** The number that it follows; null where it follows its own files, or where nothing is known. */
  readonly number: number | null;
  /** In a sentence where there is more to say. */
  readonly reason?: string;
}

export interface RolloutSources {
  readonly self: HostId;
  readonly members: readonly FleetMember[];
  readonly peers: readonly MemberStatus[];
  readonly rollout: RolloutView;
}

/** @returns one line for each member, in the order of the list */
export function rolloutStates(sources: RolloutSources): readonly HostRollout[] {
  return sources.members.map((member) => stateOf(member, sources));
}

function stateOf(
  { hostId: host, role, hypervisor }: FleetMember,
  { self, peers, rollout: { newest, hosts } }: RolloutSources,
): HostRollout {
  const said = hosts.get(host);
  const number = said === undefined || said.inForce === 0 ? null : said.inForce;
  if (role === "observer") return { host, state: "keeps", number, reason: "observers receive no policy" };
  const peer = peers.find(({ member }) => member.hostId === host);
  if (host !== self && peer?.state !== "up") {
    return { host, state: "unheard", number, reason: "unreachable; it receives the newest policy when it returns" };
  }
  if (host !== self && peer?.features.includes("policy") !== true) {
    return {
      host,
      state: "too-old",
      number,
      reason: "its release does not support pushed policy: it reads its own files",
    };
  }
  if (!hypervisor) return { host, state: "keeps", number, reason: "a witness needs no policy, and only relays it" };
  if (newest === undefined) return { host, state: "own", number };
  if (newest.first !== undefined && newest.first !== host) {
    return { host, state: "waits", number, reason: `policy ${newest.number} is applied on ${newest.first} first` };
  }
  if (said?.refusal !== undefined && said.newest === newest.number) {
    return { host, state: "refused", number, reason: said.refusal };
  }
  return { host, state: number === newest.number ? "current" : "behind", number };
}
