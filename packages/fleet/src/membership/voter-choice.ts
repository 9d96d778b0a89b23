/**
 * Selects the voters.
 *
 * A fleet has one voter for up to two eligible hosts, three for up to nine, and five from ten on; never an even number.
 * Existing voters are preferred, because a change copies registers and costs a quarantine. Only reachable hosts are
 * added, because the new voters must respond. The set is unchanged while there are too few candidates to complete it.
 */
import { type Configuration, type HostId, majority, recommendedVoters, type Voter } from "@berth/claims";
import type { FleetMember, MemberDocument } from "@berth/p2p/member-document";

export interface VoterSituation {
  readonly members: Pick<MemberDocument, "members" | "voters">;
  readonly config: Configuration;
  readonly up: ReadonlySet<HostId>;
}

/** Returns the voters that should replace the current ones, or undefined if no change is needed or possible now. */
export function chooseVoters({ members, config, up }: VoterSituation): readonly Voter[] | undefined {
  const upNow = config.voters.filter(({ host }) => up.has(host)).length;
  if (upNow < majority(config.voters.length)) return undefined;
  const chosen = members.voters === undefined ? recommended(members.members, config, up) : named(members);
  if (chosen === undefined) return undefined;
  const voters = chosen.map(({ disk, hostId }) => ({ voter: disk, host: hostId }));
  const isNew = (voter: Voter) => !config.voters.some((one) => isSame(one, voter));
  if (voters.some((voter) => isNew(voter) && !up.has(voter.host))) return undefined;
  return voters.length === config.voters.length && !voters.some(isNew) ? undefined : voters;
}

function named({ members, voters = [] }: VoterSituation["members"]): readonly FleetMember[] | undefined {
  const found = voters.flatMap((host) => members.filter(({ hostId, role }) => hostId === host && role === "voter"));
  return found.length === voters.length ? found : undefined;
}

function recommended(
  members: readonly FleetMember[],
  config: Configuration,
  up: ReadonlySet<HostId>,
): readonly FleetMember[] | undefined {
  const eligible = members.filter(({ role }) => role === "voter");
  const wanted = recommendedVoters(eligible.length);
  const votes = ({ disk, hostId }: FleetMember) =>
    config.voters.some((one) => isSame(one, { voter: disk, host: hostId }));
  // Prefer current voters, reachable ones first, then other reachable hosts in the order in which they joined.
  const present = eligible.filter(votes).sort((a, b) => Number(up.has(b.hostId)) - Number(up.has(a.hostId)));
  const others = eligible.filter((member) => !votes(member) && up.has(member.hostId));
  const chosen = [...present, ...others].slice(0, wanted);
  return chosen.length === wanted ? chosen : undefined;
}

function isSame(a: Voter, b: Voter): boolean {
  return a.voter === b.voter && a.host === b.host;
}
