/**
 * Builds the fleet's guest list from what each host reports about its own hypervisor.
 *
 * Each item is one copy. A healthy guest has one item, a guest in split brain has two, and a promised guest that no
 * host has gets one item without a host. A guest is shown as running nowhere only if every host that could have it is
 * reachable, or if it is stopped and has no owner. Otherwise its state is unknown, and the item names the host whose
 * report is missing.
 */

import {
  type ClaimValue,
  decodeGuestAdvert,
  encodeRegister,
  type GossipEntry,
  type GuestAdvert,
  type GuestId,
  type GuestView,
  type HostId,
} from "@berth/claims";
import { guestHold } from "@berth/fleet/membership/holds";
import { lastStopOrder, stoppedOf } from "@berth/fleet/membership/stops";
import {
  type EnvironmentPromise,
  formatDuration,
  isActive,
  isManagedType,
  type ObservedDomain,
  whyUnknown,
} from "@berth/model";
import { annotationsOf } from "@berth/policy";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { GuestItem } from "../items/status-items.ts";
import { failoverOf, soleDataHost } from "./failover.ts";
import { heldUntil } from "./holds.ts";
import { memoizePerSnapshot } from "./memoize.ts";
import { plainOverlaysOf } from "./plain-overlays.ts";
import { type Reachability, reachabilityByHost, seconds } from "./reachability.ts";

export interface KnownClaim {
  readonly claim: ClaimValue;
  readonly reportedBy: HostId;
  readonly ageMs: number;
}

export interface AdvertisedCopy {
  readonly origin: HostId;
  readonly advert: GuestAdvert;
  /** Time since the advert arrived. */
  readonly ageMs: number;
}

/** Everything that is known about one guest. `said` holds the adverts of all hosts for it. */
export interface KnownGuest {
  readonly guest: GuestId;
  readonly promise: EnvironmentPromise | undefined;
  readonly domain: ObservedDomain | undefined;
  readonly view: GuestView | undefined;
  readonly adverts: readonly AdvertisedCopy[];
  readonly claim: KnownClaim | undefined;
}

/** All guests that policy, the hypervisor or any host mentions, keyed and sorted by name. */
export const knownGuests = memoizePerSnapshot(collectGuests);

function collectGuests(snapshot: AgentSnapshot): ReadonlyMap<GuestId, KnownGuest> {
  const promises = new Map<GuestId, EnvironmentPromise>();
  for (const promise of snapshot.policy.promises) if (promise.kind === "guest") promises.set(promise.name, promise);
  const domains = new Map(snapshot.observation?.what.domains.map((domain) => [domain.name, domain]));
  const views = new Map(snapshot.claims.guests.map((view) => [view.guest, view]));
  const adverts = advertisedCopies(snapshot.gossip);
  const names = new Set([...promises.keys(), ...domains.keys(), ...views.keys(), ...adverts.keys()]);
  return new Map(
    [...names].sort().map((guest) => {
      const view = views.get(guest);
      const copies = adverts.get(guest) ?? [];
      const claim = newestClaim(view, copies, snapshot.self);
      return [guest, { guest, view, adverts: copies, promise: promises.get(guest), domain: domains.get(guest), claim }];
    }),
  );
}

function advertisedCopies(gossip: AgentSnapshot["gossip"]): Map<GuestId, AdvertisedCopy[]> {
  const adverts = new Map<GuestId, AdvertisedCopy[]>();
  for (const { what, ageMs } of gossip) {
    const { origin, body }: GossipEntry = what;
    if (body?.kind !== "guest") continue;
    adverts.set(body.guest, (adverts.get(body.guest) ?? []).concat({ origin, advert: body, ageMs }));
  }
  return adverts;
}

/** Epochs never decrease. On a tie, this host's value from the registers wins over gossip. */
function newestClaim(
  view: GuestView | undefined,
  adverts: readonly AdvertisedCopy[],
  self: HostId,
): KnownClaim | undefined {
  let newest: KnownClaim | undefined = view?.claim && { claim: view.claim, reportedBy: self, ageMs: 0 };
  for (const { origin, advert, ageMs } of adverts) {
    const { epoch } = advert;
    if (epoch === 0 || epoch <= (newest?.claim.epoch ?? 0)) continue;
    const report = decodeGuestAdvert(advert);
    newest = {
      claim: encodeRegister({ ...report, run: { ...report.run, pin: undefined }, stop: undefined }),
      reportedBy: origin,
      ageMs,
    };
  }
  return newest;
}

export const guestItems = memoizePerSnapshot((snapshot: AgentSnapshot): readonly GuestItem[] =>
  [...guestItemsByName(snapshot).values()].flat(),
);

export const guestItemsByName = memoizePerSnapshot(
  (snapshot: AgentSnapshot): ReadonlyMap<GuestId, readonly GuestItem[]> => {
    const reachability = reachabilityByHost(snapshot);
    const items = new Map<GuestId, readonly GuestItem[]>();
    for (const known of knownGuests(snapshot).values()) items.set(known.guest, itemsOf(known, snapshot, reachability));
    return items;
  },
);

/** Examples: `running on h2`, `unknown (h3 unreachable 42s)`, `at ec2:eu-central-1, managed by h2`. */
export function copyText({ host, state, state_reason, place, condition }: GuestItem): string {
  if (place !== undefined && condition !== "state-unknown") return `at ${place}, ${managedText({ host, state })}`;
  if (state === "unknown") return `unknown (${state_reason ?? ""})`;
  return host === null ? state : `${condition ?? state} on ${host}`;
}

/** A managed guest keeps running when its manager fails, but is unmanaged until another host takes over. */
function managedText({ host, state }: Pick<GuestItem, "host" | "state">): string {
  return host !== null && state === "running" ? `managed by ${host}` : "currently managed by no host";
}

export function itemsOf(
  known: KnownGuest,
  snapshot: AgentSnapshot,
  reachability: ReadonlyMap<HostId, Reachability>,
): readonly GuestItem[] {
  const copies = [...ownCopy(known, snapshot), ...otherCopies(known, snapshot, reachability)].map((copy) =>
    unlessUnknown(known, copy, snapshot),
  );
  if (copies.length === 0)
    return missingCopy(known, snapshot, reachability).map((copy) => item(known, copy, snapshot, false));
  return copies.map((copy) =>
    item(
      known,
      copy,
      snapshot,
      copies.some((other) => areDuplicates(copy, other)),
    ),
  );
}

/** An advert cannot express `unknown`, so hosts report that state separately. */
function unlessUnknown({ guest }: KnownGuest, copy: Copy, { unknownGuests }: AgentSnapshot): Copy {
  const why = unknownGuests?.get(copy.host ?? "")?.guests.find((one) => one.guest === guest)?.why;
  if (why === undefined || copy.state === "unknown") return copy;
  return { ...copy, state: "unknown", reason: why, isUnreadable: true };
}

function areDuplicates(one: Copy, other: Copy): boolean {
  return (
    one !== other && one.state === "running" && other.state === "running" && one.uuid !== "" && one.uuid === other.uuid
  );
}

interface Copy {
  readonly host: HostId | null;
  readonly uuid: string;
  readonly state: string;
  readonly reason?: string;
  /** Set if the host and its hypervisor respond, but cannot determine the state. */
  readonly isUnreadable?: true;
  readonly ageMs: number;
}

/** Returns the copy in this host's hypervisor, or none if this host has neither the domain nor the claim. */
function ownCopy({ domain, view, adverts, promise }: KnownGuest, snapshot: AgentSnapshot): readonly Copy[] {
  const { self, hypervisorProblem, observation } = snapshot;
  const ownAdvert = adverts.find(({ origin }) => origin === self)?.advert;
  const uuid = domain?.uuid ?? ownAdvert?.uuid ?? "";
  const ageMs = observation?.ageMs ?? 0;
  if (hypervisorProblem !== undefined) {
    if (domain === undefined && view?.owned !== true) return [];
    return [unknownCopy(self, uuid, ageMs)];
  }
  // A promised guest that is defined but off is not a copy, because every eligible host may have that definition.
  const isCopy = domain !== undefined && (isActive(domain.state) || (promise === undefined && adverts.length === 0));
  if (domain?.state === "unknown")
    return [{ host: self, uuid, state: "unknown", reason: whyUnknown(domain), isUnreadable: true, ageMs }];
  if (isCopy) return [{ host: self, uuid, state: stateOf(domain), ageMs }];
  return view?.owned === true ? [{ host: self, uuid, state: "off", ageMs }] : [];
}

function unknownCopy(host: HostId, uuid: string, ageMs: number): Copy {
  const reason = `the hypervisor of ${host} has not responded for ${formatDuration(ageMs / 1_000)}`;
  return { host, uuid, state: "unknown", reason, ageMs };
}

function stateOf({ state }: ObservedDomain): string {
  if (state === "blocked") return "running";
  return state === "shutoff" ? "off" : state;
}

/** A host that has connected sends its current adverts within this time. */
const firstReportMs = 5_000;

function otherCopies(
  { adverts, claim, promise }: KnownGuest,
  { self, upMs, facts }: AgentSnapshot,
  reachability: ReadonlyMap<HostId, Reachability>,
): readonly Copy[] {
  return adverts
    .map(({ origin, advert, ageMs }): Copy | undefined => {
      // After a crash, a host advertises its old claims until it learns of the failover.
      const isOwner = advert.owner === origin && (claim === undefined || claim.claim.epoch <= advert.epoch);
      if (origin === self || (advert.state === "off" && !isOwner)) return undefined;
      const { isReachable, silence, ageMs: heardAgeMs } = reachability.get(origin) ?? formerMember(origin, ageMs);
      const { uuid, state } = advert;
      // A host that returns from a power cut is reachable a moment before it withdraws its old adverts.
      const connectedMs = reachability.get(origin)?.peer?.stateAgeMs ?? Number.POSITIVE_INFINITY;
      const isOutdated = !isReachable || connectedMs < Math.min(ageMs, firstReportMs);
      if (isOutdated && isFencedOff(origin, advert, claim, reachability)) return undefined;
      // A host whose hypervisor is unresponsive advertises the last state it saw. Cloud guests do not depend on it.
      if (
        isReachable &&
        reachability.get(origin)?.advert?.hypervisor === false &&
        !(promise && isManagedType(promise.type))
      )
        return unknownCopy(origin, uuid, facts.get(origin)?.hypervisorDownMs ?? 0);
      if (isReachable) return { host: origin, uuid, state, ageMs: heardAgeMs ?? 0 };
      return { host: origin, uuid, state: "unknown", reason: silence, ageMs: heardAgeMs ?? upMs };
    })
    .filter((copy) => copy !== undefined);
}

function formerMember(host: HostId, ageMs: number): Pick<Reachability, "isReachable" | "silence" | "ageMs"> {
  return { isReachable: false, silence: `${host} is not a member`, ageMs };
}

/** A later epoch is granted only after the old owner is fenced or has released the guest, so its copy has stopped. */
function isFencedOff(
  origin: HostId,
  advert: GuestAdvert,
  claim: KnownClaim | undefined,
  reachability: ReadonlyMap<HostId, Reachability>,
): boolean {
  if (advert.mode !== "quorum" || claim === undefined || claim.claim.epoch <= advert.epoch) return false;
  const { owner } = claim.claim;
  return owner === null ? advert.owner === origin : reachability.get(owner)?.isReachable === true;
}

/** Builds the item of a guest without a copy: off if every host has reported, unknown if a report is missing. */
function missingCopy(
  { guest, promise, claim, adverts }: KnownGuest,
  { upMs, claims }: AgentSnapshot,
  reachability: ReadonlyMap<HostId, Reachability>,
): readonly Copy[] {
  const isFormer = (claim?.claim.owner ?? null) === null && !adverts.some(({ advert }) => advert.promised);
  if (promise === undefined && (claim === undefined || isFormer)) return [];
  const uuid = adverts[0]?.advert.uuid ?? "";
  const owner = claim?.claim.owner ?? null;
  const unobserved = unobservedHosts(reachability);
  const first = unobserved.find(({ host }) => host === owner) ?? unobserved[0];
  // No host can claim a stopped guest. Without a lease, this host may have missed the end of the stop.
  const stop = first && owner === null && claims.leaseRemainingMs > 0 ? lastStopOrder(claims, guest) : undefined;
  const isKeptOff = stop?.isConfirmed === true && stop.remainingMs !== 0;
  if (first === undefined || isKeptOff) return [{ host: null, uuid, state: "off", ageMs: oldest(reachability) }];
  const host = first.host === owner ? owner : null;
  return [{ host, uuid, state: "unknown", reason: first.why, ageMs: first.ageMs ?? upMs }];
}

/** The hosts that may run guests and whose guests' current states are unknown. */
export const unobservedHosts = memoizePerSnapshot(findUnobserved);

function findUnobserved(
  reachability: ReadonlyMap<HostId, Reachability>,
): readonly { readonly host: HostId; readonly why: string; readonly ageMs: number | undefined }[] {
  return [...reachability.values()].flatMap(({ host, member, isReachable, silence, advert, self, ageMs }) => {
    if (member?.hypervisor === false) return [];
    if (!isReachable) return [{ host, why: silence, ageMs }];
    if (self) return [];
    if (advert === undefined) return [{ host, why: `${host} has not reported its guests yet`, ageMs }];
    if (!advert.hypervisor) return [{ host, why: `the hypervisor of ${host} is not responding`, ageMs }];
    return [];
  });
}

const oldest = memoizePerSnapshot((reachability: ReadonlyMap<HostId, Reachability>) =>
  Math.max(0, ...[...reachability.values()].map(({ ageMs }) => ageMs ?? 0)),
);

const networkReports = memoizePerSnapshot(
  ({ guestNetworks }: AgentSnapshot) =>
    new Map(
      [...(guestNetworks ?? [])].map(([host, { guests }]) => [host, new Map(guests.map((one) => [one.guest, one]))]),
    ),
);

const [annotations, noTags] = [memoizePerSnapshot(annotationsOf), []];

const hungText = "its guest agent does not answer, and it uses neither its disks nor its network";

function item(known: KnownGuest, copy: Copy, snapshot: AgentSnapshot, duplicate: boolean): GuestItem {
  const { places, troubles, claims } = snapshot;
  const { guest, promise, view, adverts, claim } = known;
  const advert = adverts.find(({ origin }) => origin === copy.host)?.advert ?? adverts[0]?.advert;
  const isManaged = promise?.kind === "guest" && isManagedType(promise.type);
  // Optional fields are assigned afterwards: a spread inside this literal makes building thousands of items slow.
  const result: { -readonly [Key in keyof GuestItem]: GuestItem[Key] } = {
    name: guest,
    uuid: copy.uuid,
    host: copy.host,
    state: copy.state,
    promised: promise?.state ?? null,
    protected: promise !== undefined || adverts.some((one) => one.advert.promised),
    owner: claim?.claim.owner ?? null,
    epoch: claim?.claim.epoch ?? 0,
    mode: advert?.mode ?? null,
    duplicate,
    here:
      view === undefined
        ? null
        : {
            phase: view.phase,
            owned: view.owned,
            reason: view.reason,
            ...(view.drainWaits !== undefined && { drain_waits: view.drainWaits }),
            ...(view.awaitedHost !== undefined && { awaited_host: view.awaitedHost }),
          },
    age_seconds: seconds(copy.ageMs),
  };
  const isThere = copy.state !== "off" && copy.state !== "unknown";
  const network = isThere
    ? networkReports(snapshot)
        .get(copy.host ?? "")
        ?.get(guest)
    : undefined;
  result.addresses = network?.addresses ?? [];
  if (network?.deadUplink !== undefined) result.dead_uplink = network.deadUplink;
  const { labels, note, isProtected } = annotations(promise?.meta ?? noTags);
  if (labels.length > 0) result.labels = labels;
  if (note !== undefined) result.note = note;
  if (isProtected) result.deletion_protection = true;
  if (view?.after !== undefined) result.starts_after = view.after;
  if (copy.reason !== undefined) result.state_reason = copy.reason;
  if (copy.state === "unknown" && view?.mayRunOn !== undefined) result.may_run_on = view.mayRunOn;
  if (isManaged) result.place = places?.get(promise.type) ?? promise.type;
  const failover = failoverOf(known, snapshot);
  if (failover !== undefined) result.failover = failover;
  const dataHost = soleDataHost(known, snapshot);
  if (dataHost !== undefined) result.data_only_on = dataHost;
  const plain = plainOverlaysOf(snapshot.recordOf?.(guest));
  if (plain.length > 0) result.plain_overlays = plain;
  const stopped = stoppedOf(snapshot, guest);
  if (stopped !== undefined) result.stopped = stopped;
  const silent = snapshot.silentGuests?.get(copy.host ?? "")?.guests.find((one) => one.guest === guest);
  if (silent?.isHung === true && copy.state === "running")
    [result.condition, result.condition_reason] = ["unresponsive", hungText];
  else if (silent && copy.state === "running") result.agent_silent = true;
  const condition = troubles?.get(copy.host ?? "")?.ailing?.find((one) => one.guest === guest);
  if (condition && copy.state !== "unknown")
    [result.condition, result.condition_reason] = [condition.condition, condition.why];
  const loss = snapshot.stores?.get(copy.host ?? "")?.guests.find((one) => one.guest === guest);
  if (loss && copy.state !== "unknown") [result.condition, result.condition_reason] = ["storage-lost", loss.why];
  if (copy.isUnreadable) [result.condition, result.condition_reason] = ["state-unknown", copy.reason ?? ""];
  return Object.assign(result, heldUntil(guestHold(claims, guest), snapshot));
}
