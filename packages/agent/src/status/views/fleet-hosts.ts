/** Builds the items for hosts, peers and claims. A field that a host never reported is null, never a guess. */

import type { HostId } from "@berth/claims";
import { hostHold } from "@berth/fleet/membership/holds";
import { levelOf } from "@berth/p2p/transport/protocol-names";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { ClaimItem, HostItem, PeerItem } from "../items/status-items.ts";
import { admissionOf } from "./admission.ts";
import { knownGuests } from "./fleet-guests.ts";
import { freeMemory } from "./free-memory.ts";
import { heldUntil } from "./holds.ts";
import { ownerState } from "./owner-state.ts";
import { type Reachability, reachabilityByHost, seconds } from "./reachability.ts";

export function hostItems(snapshot: AgentSnapshot): HostItem[] {
  const owned = ownedCounts(snapshot);
  return [...reachabilityByHost(snapshot).values()].map((reachability) => ({
    ...hostItem(reachability, snapshot),
    ...heldUntil(hostHold(snapshot.claims, reachability.host), snapshot),
    ...(reachability.isReachable && memoryProblems(reachability.host, snapshot)),
    ...(reachability.isReachable && storesOf(reachability.host, snapshot)),
    guests:
      reachability.isReachable && reachability.member?.hypervisor !== false
        ? (owned.get(reachability.host) ?? 0)
        : null,
  }));
}

function memoryProblems(host: HostId, { troubles }: AgentSnapshot): Pick<HostItem, "no_room_for" | "overbooked"> {
  const { roomless, overbooked } = troubles?.get(host) ?? {};
  return {
    ...(roomless && {
      no_room_for: { guests: roomless.guests, largest: roomless.largest, largest_bytes: roomless.largestKib * 1024 },
    }),
    ...(overbooked && {
      overbooked: { promised_bytes: overbooked.promisedKib * 1024, capacity_bytes: overbooked.capacityKib * 1024 },
    }),
  };
}

function storesOf(host: HostId, snapshot: AgentSnapshot): Pick<HostItem, "stores"> {
  const reports = snapshot.stores?.get(host)?.stores ?? [];
  const stores = reports.map(({ store, is, why }) => ({
    name: store,
    state: is,
    ...(why !== undefined && { reason: why }),
  }));
  return stores.length === 0 ? {} : { stores };
}

function ownedCounts({ claims, gossip, self }: AgentSnapshot): Map<HostId, number> {
  const counts = new Map([[self, claims.guests.filter(({ owned }) => owned).length]]);
  for (const { what } of gossip) {
    const { origin, body } = what;
    if (origin === self || body?.kind !== "guest" || body.owner !== origin) continue;
    counts.set(origin, (counts.get(origin) ?? 0) + 1);
  }
  return counts;
}

function hostItem(reachability: Reachability, snapshot: AgentSnapshot): Omit<HostItem, "guests"> {
  const { host, self, member, peer, advert, isReachable, ageMs } = reachability;
  const free = freeMemory(reachability);
  const admission = self || isReachable ? admissionOf(reachability, snapshot) : undefined;
  const isExtended = self
    ? snapshot.claims.extendedLeases?.some((each) => each.host === host)
    : reachability.keepsLease;
  const standby = isExtended
    ? snapshot.claims.extendedLeases?.find((each) => each.host === host && each.isStandby)
    : undefined;
  const { stoppedGuests = [], unplacedGuests = [] } = standby ?? {};
  const signer = snapshot.troubles?.get(host)?.signs;
  return {
    name: host,
    self,
    state: stateOf(reachability),
    ...(reachability.silence === "" ? {} : { state_reason: reachability.silence }),
    heard_by: reachability.heardBy,
    ...(isExtended && { lease_extended: true }),
    ...(standby && { on_standby: true }),
    ...(stoppedGuests.length > 0 && { stopped_guests: stoppedGuests }),
    ...(stoppedGuests.length > 0 && unplacedGuests.length > 0 && { unplaced_guests: unplacedGuests }),
    role: member?.role ?? peer?.member.role ?? "unknown",
    ...(signer !== undefined && { signer }),
    hypervisor: member?.hypervisor ?? true,
    hypervisor_up: hypervisorUp(reachability, snapshot),
    leased: leased(reachability, snapshot),
    draining: admission?.draining ?? null,
    ...(admission?.cordoned === true && { cordoned: true }),
    incarnation: self ? snapshot.claims.inc : (advert?.inc ?? null),
    memory_free_bytes: free.kind === "known" ? free.kib * 1024 : null,
    weight: advert?.weight ?? null,
    ...guardOf(reachability, snapshot),
    ...factsOf(host, snapshot),
    clock_offset_seconds: clockOffset(host, snapshot),
    addresses: member?.addresses ?? peer?.member.addresses ?? [],
    age_seconds: ageMs === undefined ? null : seconds(ageMs),
  };
}

function guardOf(
  { host, self, member, peer }: Reachability,
  snapshot: AgentSnapshot,
): Pick<HostItem, "guard" | "power_fence"> {
  if (member?.hypervisor === false || member?.role === "observer") return {};
  // @until 0.7.0
  if (!self && levelOf(peer?.features ?? []) === 5) return { guard: "outdated" };
  const state = snapshot.watchdogs?.get(host)?.state;
  if (state === "failed") return { guard: "unguarded", ...(snapshot.canPowerOff?.(host) && { power_fence: true }) };
  return state === undefined ? {} : { guard: state === "absent" ? "none" : "watchdog" };
}

/** Whether a host has a lease. Null for a witness, which needs none, and for a host that has not reported it. */
function leased(
  { self, isReachable, keepsLease, member, advert }: Reachability,
  { claims }: AgentSnapshot,
): boolean | null {
  if (member?.hypervisor === false) return null;
  if (self) return claims.leaseRemainingMs > 0;
  if (keepsLease) return true;
  return isReachable ? (advert?.leased ?? null) : null;
}

function hypervisorUp(
  { self, isReachable, member, advert }: Reachability,
  { hypervisorProblem }: AgentSnapshot,
): boolean | null {
  if (member?.hypervisor === false) return null;
  if (self) return hypervisorProblem === undefined;
  return isReachable ? (advert?.hypervisor ?? null) : null;
}

function stateOf({ isReachable, peer }: Reachability): string {
  if (isReachable) return "up";
  return peer?.state === "incompatible" ? "incompatible" : "unknown";
}

type Facts = Pick<
  HostItem,
  "memory_bytes" | "cpus" | "release" | "policy_digest" | "policy_problem" | "config_number" | "profile" | "degraded"
>;

/** This host's own facts come directly from the snapshot, which is newer than what it published. */
function factsOf(host: HostId, { facts, self, release, policy, claims, degraded }: AgentSnapshot): Facts {
  const reported = facts.get(host)?.what;
  const size = {
    memory_bytes: reported === undefined ? null : reported.memoryKib * 1024,
    cpus: reported?.cpus ?? null,
  };
  if (host === self) {
    const { config } = claims;
    return {
      ...size,
      release,
      policy_digest: policy.digest,
      config_number: config.number,
      profile: config.profile.name,
      degraded,
    };
  }
  return {
    ...size,
    release: reported?.release ?? null,
    policy_digest: reported?.policyDigest ?? null,
    ...(reported?.policyProblem === undefined ? {} : { policy_problem: reported.policyProblem }),
    config_number: reported?.configNumber ?? null,
    profile: reported?.profile ?? null,
    degraded: reported?.degraded ?? [],
  };
}

/** The host's clock minus this host's, in whole seconds: the report's transit time allows no more precision. */
function clockOffset(host: HostId, { facts, self, wallClockMs }: AgentSnapshot): number | null {
  if (host === self) return 0;
  const reported = facts.get(host);
  if (reported === undefined) return null;
  const offset = Math.round((reported.what.wallClockMs + reported.ageMs - wallClockMs) / 1000);
  return offset === 0 ? 0 : offset;
}

export function peerItems(snapshot: AgentSnapshot): PeerItem[] {
  return [...reachabilityByHost(snapshot).values()].map(({ host, self, member, peer, ageMs }) => ({
    name: host,
    role: member?.role ?? peer?.member.role ?? "unknown",
    state: self ? "self" : peer?.state === "up" || peer?.state === "incompatible" ? peer.state : "unheard",
    state_age_seconds: seconds(self ? snapshot.upMs : (peer?.stateAgeMs ?? 0)),
    round_trip_seconds: peer?.roundTripMs === undefined ? null : Math.round(peer.roundTripMs * 10) / 10_000,
    heard_age_seconds: self ? 0 : ageMs === undefined ? null : seconds(ageMs),
    release: self ? snapshot.release : (snapshot.facts.get(host)?.what.release ?? null),
    clock_offset_seconds: clockOffset(host, snapshot),
    hears: self ? ownConnectivity(snapshot) : peer?.state === "up" ? reportedConnectivity(host, snapshot) : [],
    told_age_seconds: self ? 0 : peer?.state === "up" ? reportAge(host, snapshot) : null,
    queued_bytes: peer?.queuedBytes ?? 0,
    features: peer?.features ?? [],
    addresses: member?.addresses ?? peer?.member.addresses ?? [],
  }));
}

function ownConnectivity({ peers }: AgentSnapshot): PeerItem["hears"] {
  return peers.map(({ member, state, heardAgeMs }) => hears(member.hostId, state === "up", heardAgeMs));
}

function reportedConnectivity(host: HostId, { facts }: AgentSnapshot): PeerItem["hears"] {
  const reported = facts.get(host);
  return (reported?.what.hears ?? []).map((one) =>
    hears(one.host, one.up, one.heardAgeMs === undefined ? undefined : one.heardAgeMs + (reported?.ageMs ?? 0)),
  );
}

function reportAge(host: HostId, { facts }: AgentSnapshot): number | null {
  const reported = facts.get(host);
  return reported === undefined ? null : seconds(reported.ageMs);
}

function hears(host: HostId, up: boolean, ageMs: number | undefined): PeerItem["hears"][number] {
  return { host, up, ...(ageMs === undefined ? {} : { heard_age_seconds: seconds(ageMs) }) };
}

/** The items of `berth get claims`: the newest claim of every guest that ever had one. */
export function claimItems(snapshot: AgentSnapshot): ClaimItem[] {
  const hosts = reachabilityByHost(snapshot);
  return [...knownGuests(snapshot).values()].flatMap(({ guest, claim, view, adverts }) => {
    if (claim === undefined) return [];
    const { owner, inc, epoch, runId, next } = claim.claim;
    return [
      {
        guest,
        owner,
        owner_state: ownerState(owner, hosts),
        incarnation: inc,
        epoch,
        run_id: runId,
        ...(next === undefined ? {} : { next }),
        mode: adverts[0]?.advert.mode ?? null,
        said_by: claim.reportedBy,
        phase: view?.phase ?? null,
        reason: view?.reason ?? null,
        age_seconds: seconds(owner === null ? claim.ageMs : (hosts.get(owner)?.ageMs ?? claim.ageMs)),
      },
    ];
  });
}
