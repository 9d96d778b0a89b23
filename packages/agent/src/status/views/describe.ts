import { decodeHostAdvert } from "@berth/claims";
import { stoppedOf } from "@berth/fleet/membership/stops";
import { type EnvironmentPromise, formatPosition } from "@berth/model";
import { idOf } from "@berth/records/state-record";
import type { AgentSnapshot } from "../agent-snapshot.ts";
import type { ClaimItem, EventItem, GuestItem, ReplicationItem } from "../items/status-items.ts";
import { explainGuest } from "./explain-guest.ts";
import { itemsOf, knownGuests } from "./fleet-guests.ts";
import { claimItems, hostItems, peerItems } from "./fleet-hosts.ts";
import { matchingHosts, networkItems } from "./host-views.ts";
import { reachabilityByHost, seconds } from "./reachability.ts";
import { replicasText, replicationItems } from "./replication.ts";
import { changesElsewhere } from "./waiting-changes.ts";

const eventsMax = 10;

/** Sent in API responses, so their field names are fixed. */
export type GuestDescription = NonNullable<ReturnType<typeof describeGuest>>;
export type HostDescription = NonNullable<ReturnType<typeof describeHost>>;
export type NetworkDescription = NonNullable<ReturnType<typeof describeNetwork>>;

export interface Descriptions {
  readonly guest: GuestDescription;
  readonly host: HostDescription;
  readonly network: NetworkDescription;
}

export type DescribedKind = keyof Descriptions;

type Describer<Item> = (name: string, snapshot: AgentSnapshot, events: readonly EventItem[]) => Item | undefined;

const describers: { readonly [Kind in DescribedKind]: Describer<Descriptions[Kind]> } = {
  guest: describeGuest,
  host: describeHost,
  network: describeNetwork,
};

export function describeResource<Kind extends DescribedKind>(
  kind: Kind,
  name: string,
  snapshot: AgentSnapshot,
  events: readonly EventItem[],
): Descriptions[Kind] | undefined {
  return describers[kind](name, snapshot, events);
}

function describeGuest(name: string, snapshot: AgentSnapshot, events: readonly EventItem[]) {
  const known = knownGuests(snapshot).get(name);
  if (known === undefined) return undefined;
  const { domain, promise, view } = known;
  const claim = claimItems(snapshot).find(({ guest }) => guest === name);
  const copies = itemsOf(known, snapshot, reachabilityByHost(snapshot));
  const waiting = changesElsewhere(snapshot).get(name);
  const stopped = stoppedOf(snapshot, name);
  const replication = replicationItems(snapshot).filter(({ guest }) => guest === name);
  const record = snapshot.recordOf?.(name);
  return {
    name,
    id: record === undefined ? null : idOf(record),
    explanation: explainGuest(snapshot, name)?.conclusion ?? null,
    addresses: [...new Set(copies.flatMap(({ addresses = [] }) => addresses))],
    copies: copies.map(copyJson),
    claim: claim === undefined ? null : claimJson(claim),
    ...(stopped !== undefined && { stopped }),
    here: view === undefined ? null : { phase: view.phase, owned: view.owned, reason: view.reason },
    promised: promise === undefined ? null : promiseJson(promise, snapshot),
    live:
      domain === undefined
        ? null
        : {
            uuid: domain.uuid,
            state: domain.state,
            persistent: domain.persistent,
            autostart: domain.autostart,
            managed_save: domain.managedSave,
            ...(domain.vcpus.current > 0 ? { vcpus: domain.vcpus.current } : {}),
            ...(domain.memoryKib.current > 0 ? { memory_bytes: domain.memoryKib.current * 1024 } : {}),
            age_seconds: seconds(snapshot.observation?.ageMs ?? 0),
          },
    ...(replication.length > 0 && { replication: replication.map(replicationJson) }),
    last_pass: passJson("guest", name, snapshot),
    ...(waiting && { pending_elsewhere: waiting.map(({ host, what, why, tag }) => ({ host, what, why, tag })) }),
    events: eventsOf(events, (event) => event.guest === name),
  };
}

function copyJson({ host, state, state_reason, uuid, duplicate, age_seconds, dead_uplink }: GuestItem) {
  return {
    host,
    state,
    ...(state_reason === undefined ? {} : { state_reason }),
    uuid,
    duplicate,
    age_seconds,
    ...(dead_uplink && { dead_uplink }),
  };
}

/** Adds the replicas as text, because the text layout omits nested lists. */
function replicationJson({ guest: _, ...item }: ReplicationItem) {
  return { ...item, details: replicasText(item) };
}

function claimJson({ owner, owner_state, epoch, incarnation, run_id, next, mode, said_by, age_seconds }: ClaimItem) {
  return {
    owner,
    owner_state,
    epoch,
    incarnation,
    run_id,
    ...(next === undefined ? {} : { next }),
    mode,
    said_by,
    age_seconds,
  };
}

function describeHost(name: string, snapshot: AgentSnapshot, events: readonly EventItem[]) {
  const host = hostItems(snapshot).find((item) => item.name === name);
  if (host === undefined) return undefined;
  const peer = peerItems(snapshot).find((item) => item.name === name);
  const reachability = reachabilityByHost(snapshot);
  const copies = [...knownGuests(snapshot).values()].flatMap((known) => itemsOf(known, snapshot, reachability));
  const self = name === snapshot.self;
  const advert = reachability.get(name)?.advert;
  return {
    ...host,
    offers: advert === undefined ? [] : [...decodeHostAdvert(advert).matches],
    copies: copies.filter((copy) => copy.host === name).map((copy) => ({ guest: copy.name, ...copyJson(copy) })),
    heard_here:
      peer === undefined || self
        ? null
        : {
            state: peer.state,
            heard_age_seconds: peer.heard_age_seconds,
            round_trip_seconds: peer.round_trip_seconds,
            features: peer.features,
          },
    hears: peer?.hears ?? [],
    events: eventsOf(events, (event) => event.host === name),
  };
}

function describeNetwork(name: string, snapshot: AgentSnapshot) {
  const network = networkItems(snapshot).find((item) => item.name === name);
  if (network === undefined) return undefined;
  const promise = snapshot.policy.promises.find((each) => each.kind === "network" && each.name === name);
  return {
    ...network,
    policy: promise === undefined ? null : promiseJson(promise, snapshot),
    last_pass: passJson("network", name, snapshot),
  };
}

function promiseJson(promise: EnvironmentPromise, snapshot: AgentSnapshot) {
  const { resources } = promise;
  return {
    state: promise.state,
    type: promise.type,
    class: promise.hostClass,
    holds_here: promise.hostHolds,
    ...(promise.kind === "guest" ? { holds_on: matchingHosts(promise, snapshot) } : {}),
    ...(resources.cpus === undefined ? {} : { vcpus: resources.cpus }),
    ...(resources.memoryKib === undefined ? {} : { memory_bytes: resources.memoryKib * 1024 }),
    ...(resources.spec?.path === undefined ? {} : { definition: resources.spec.path }),
    bundle: promise.bundle,
    place: formatPosition(promise.position),
    ...(promise.comment === undefined ? {} : { comment: promise.comment }),
  };
}

function passJson(kind: "guest" | "network", name: string, { lastPass }: AgentSnapshot) {
  const report = lastPass?.promises.find((each) => each.kind === kind && each.name === name);
  if (report === undefined) return null;
  const { outcome, reason, pending, warnings, failure } = report;
  return { outcome, reason: failure?.message ?? reason, at: lastPass?.startedAt ?? null, pending, warnings };
}

function eventsOf(events: readonly EventItem[], concerns: (event: EventItem) => boolean): readonly EventItem[] {
  return events.filter(concerns).slice(-eventsMax);
}
