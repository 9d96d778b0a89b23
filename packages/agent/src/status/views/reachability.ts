/**
 * Which hosts are reachable, and what that implies.
 *
 * A connected host reports changes immediately, so its last advert is valid as of the last contact. The last advert of
 * an unreachable host proves nothing: its guests may be running, paused, or running elsewhere. Everything about such a
 * host is therefore shown as `unknown`, with the time since the last contact, and never as stopped.
 */

import type { GossipEntry, HostAdvert, HostId } from "@berth/claims";
import { formatDuration } from "@berth/model";
import type { FleetMember } from "@berth/p2p/member-document";
import type { MemberStatus } from "@berth/p2p/peer-network";
import type { Aged, AgentSnapshot } from "../agent-snapshot.ts";
import type { Unreachable } from "../items/envelope.ts";
import { memoizePerSnapshot } from "./memoize.ts";

export interface Reachability {
  readonly host: HostId;
  readonly self: boolean;
  /** Whether the host is reachable, so that its reports are valid as of {@link ageMs} ago. */
  readonly isReachable: boolean;
  /** Time since the last direct contact. Undefined if there was none. */
  readonly ageMs: number | undefined;
  /** Describes why the host is not reachable, such as `h3 unreachable 42s`. Empty while it is reachable. */
  readonly silence: string;
  /** The peers that still reach the host although this host does not. */
  readonly heardBy: readonly HostId[];
  /** The host has no connection to this one, but keeps its lease over UDP. Its guests do not fail over. */
  readonly keepsLease: boolean;
  readonly member: FleetMember | undefined;
  readonly peer: MemberStatus | undefined;
  readonly advert: HostAdvert | undefined;
}

export const reachabilityByHost = memoizePerSnapshot(computeReachability);

function computeReachability(snapshot: AgentSnapshot): ReadonlyMap<HostId, Reachability> {
  const { self, members, peers } = snapshot;
  const adverts = hostAdverts(snapshot.gossip);
  const names = new Set([self, ...members.members.map(({ hostId }) => hostId), ...peers.map((p) => p.member.hostId)]);
  const byName = new Map(members.members.map((member) => [member.hostId, member]));
  const peerByName = new Map(peers.map((peer) => [peer.member.hostId, peer]));
  const extended = new Set(snapshot.claims.extendedLeases?.map(({ host }) => host));
  return new Map(
    [...names].sort().map((host) => {
      const identity = { host, self: host === self, member: byName.get(host), peer: peerByName.get(host) };
      const others =
        identity.self || identity.peer?.state === "up" ? [] : peersThatReach(host, snapshot, identity.peer);
      const keepsLease = !identity.self && identity.peer?.state !== "up" && extended.has(host);
      const reachability = verdict(identity, others, keepsLease);
      return [host, { ...identity, advert: adverts.get(host), ...reachability, heardBy: others, keepsLease }];
    }),
  );
}

/** Hosts of a large fleet report rarely, so an older report may list a host that has died since. */
const recentMs = 15_000;

function peersThatReach(host: HostId, { facts, peers }: AgentSnapshot, peer: MemberStatus | undefined): HostId[] {
  const up = peers.flatMap(({ member, state }) => (state === "up" ? [member.hostId] : []));
  const recent = up.filter((other) => (facts.get(other)?.ageMs ?? 0) < recentMs);
  const reporting = recent.filter((other) =>
    facts.get(other)?.what.hears.some((entry) => entry.host === host && entry.up),
  );
  return [...new Set([...(peer?.heardBy ?? []), ...reporting])].sort();
}

type HostIdentity = Pick<Reachability, "host" | "self" | "peer">;

/** Gossip does not count as contact: an entry of a long-dead host looks new to an agent that has just started. */
function verdict(
  { host, self, peer }: HostIdentity,
  heardBy: readonly HostId[],
  keepsLease: boolean,
): Pick<Reachability, "isReachable" | "ageMs" | "silence"> {
  if (self) return { isReachable: true, ageMs: 0, silence: "" };
  const ageMs = peer?.heardAgeMs;
  if (peer?.state === "up") return { isReachable: true, ageMs: ageMs ?? 0, silence: "" };
  if (peer?.state === "incompatible") {
    return { isReachable: false, ageMs, silence: `${host} runs an incompatible release` };
  }
  const lease = keepsLease ? ", but keeps its lease over UDP" : "";
  return { isReachable: false, ageMs, silence: `${silenceText(host, ageMs)}${lease}${reachableFromText(heardBy)}` };
}

export function reachableFromText(heardBy: readonly HostId[]): string {
  return heardBy.length === 0 ? "" : `, reachable from ${heardBy.join(" and ")}`;
}

function silenceText(host: HostId, ageMs: number | undefined): string {
  return ageMs === undefined ? `${host} never reached` : `${host} unreachable ${formatDuration(ageMs / 1_000)}`;
}

function hostAdverts(gossip: readonly Aged<GossipEntry>[]): Map<HostId, HostAdvert> {
  const adverts = new Map<HostId, HostAdvert>();
  for (const { what } of gossip) if (what.body?.kind === "host") adverts.set(what.origin, what.body);
  return adverts;
}

export function unreachableItems(reachability: ReadonlyMap<HostId, Reachability>): readonly Unreachable[] {
  return [...reachability.values()].flatMap(({ host, isReachable, silence, ageMs }) =>
    isReachable ? [] : [{ host, reason: silence, ...(ageMs === undefined ? {} : { age_seconds: seconds(ageMs) }) }],
  );
}

export function seconds(ms: number): number {
  return Math.max(0, Math.floor(ms / 1000));
}
