import { type HostId, isVoterCountAllowed, type VoterId } from "@berth/claims";
import type { FleetMember, MemberDocumentBody } from "@berth/p2p/member-document";
import type { MemberRole } from "@berth/p2p/peer-network";
import { membersMax } from "@berth/p2p/schemas/fleet-schema";

export type MemberChange =
  | { readonly kind: "changed"; readonly body: MemberDocumentBody }
  | { readonly kind: "same" }
  | { readonly kind: "refused"; readonly why: string };

export function withMember(
  body: MemberDocumentBody,
  member: FleetMember,
  options: { readonly replaces?: boolean } = {},
): MemberChange {
  const { members } = body;
  const named = members.find(({ hostId }) => hostId === member.hostId);
  const keyed = members.find(({ peerId }) => peerId === member.peerId);
  if (named !== undefined && named === keyed) return withEntry(body, member);
  if (keyed !== undefined) return refused(`this host is already a member, as ${keyed.hostId}`);
  const copied = refuseDuplicateDisk(body, member.hostId, member.disk);
  if (copied !== undefined) return copied;
  if (named !== undefined) {
    return options.replaces === true
      ? withEntry(body, member)
      : refused(`the fleet already has a host ${member.hostId}: choose another name with --host`);
  }
  if (members.length >= membersMax) return refused(`the fleet is full: it has ${membersMax} members`);
  return next(body, { members: [...members, member] });
}

export function withoutMember(body: MemberDocumentBody, host: HostId): MemberChange {
  const { voters, ...rest } = body;
  if (!body.members.some(({ hostId }) => hostId === host)) return refused(unknown(host, body));
  if (body.members.length === 1) return refused(`${host} is the last member: a fleet needs at least one`);
  const members = body.members.filter(({ hostId }) => hostId !== host);
  // If the explicit voter list names the host, use the recommended set: an even number of voters would remain.
  return next(voters?.includes(host) === true ? rest : body, { members });
}

export function withRole(body: MemberDocumentBody, host: HostId, role: MemberRole): MemberChange {
  const member = body.members.find(({ hostId }) => hostId === host);
  if (member === undefined) return refused(unknown(host, body));
  if (role !== "voter" && body.voters?.includes(host) === true) {
    return refused(`${host} is one of the explicitly configured voters: change them first with \`berth fleet voters\``);
  }
  const eligible = body.members.filter((one) => one.role === "voter" && one.hostId !== host);
  if (role !== "voter" && eligible.length === 0) return refused(`${host} is the only host that may vote`);
  return withEntry(body, { ...member, role });
}

/** With undefined, reverts to the recommended number of voters. */
export function withVoters(body: MemberDocumentBody, hosts: readonly HostId[] | undefined): MemberChange {
  if (hosts === undefined) {
    const { voters, ...rest } = body;
    return voters === undefined ? { kind: "same" } : next(rest, {});
  }
  if (new Set(hosts).size !== hosts.length || !isVoterCountAllowed(hosts.length)) {
    return refused("a fleet has 1, 3, 5 or 7 different voters: an even number tolerates no additional failure");
  }
  for (const host of hosts) {
    const member = body.members.find(({ hostId }) => hostId === host);
    if (member === undefined) return refused(unknown(host, body));
    if (member.role !== "voter") return refused(`${host} is ${member.role}: give it the role voter first`);
  }
  return hosts.join() === body.voters?.join() ? { kind: "same" } : next(body, { voters: hosts });
}

export function withSelfReport(
  body: MemberDocumentBody,
  host: HostId,
  report: Pick<FleetMember, "disk" | "addresses">,
): MemberChange {
  const member = body.members.find(({ hostId }) => hostId === host);
  if (member === undefined) return refused(unknown(host, body));
  return refuseDuplicateDisk(body, host, report.disk) ?? withEntry(body, { ...member, ...report });
}

/** Two hosts with one disk ID would share a voter ID and could vote inconsistently. */
function refuseDuplicateDisk({ members }: MemberDocumentBody, host: HostId, disk: VoterId): MemberChange | undefined {
  const other = members.find((member) => member.disk === disk && member.hostId !== host);
  if (other === undefined) return undefined;
  return refused(
    `${host} has the same disk id as ${other.hostId}: if one machine is a clone of the other, move Berth's state directory away on the clone and join again`,
  );
}

function withEntry(body: MemberDocumentBody, member: FleetMember): MemberChange {
  const before = body.members.find(({ hostId }) => hostId === member.hostId);
  if (before !== undefined && isSameMember(before, member)) return { kind: "same" };
  return next(body, { members: body.members.map((one) => (one.hostId === member.hostId ? member : one)) });
}

function isSameMember(a: FleetMember, b: FleetMember): boolean {
  const text = ({ hostId, peerId, addresses, role, disk, hypervisor }: FleetMember) =>
    JSON.stringify([hostId, peerId, addresses, role, disk, hypervisor]);
  return text(a) === text(b);
}

function next(body: MemberDocumentBody, change: Partial<MemberDocumentBody>): MemberChange {
  return { kind: "changed", body: { ...body, ...change, number: body.number + 1 } };
}

function unknown(host: HostId, { members }: MemberDocumentBody): string {
  return `the fleet has no host ${host}; its members are ${members.map(({ hostId }) => hostId).join(", ")}`;
}

function refused(why: string): MemberChange {
  return { kind: "refused", why };
}

export function hasMember({ members }: MemberDocumentBody, host: string, peerId: string): boolean {
  return members.some((member) => member.hostId === host && member.peerId === peerId);
}
