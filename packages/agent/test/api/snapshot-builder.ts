import type { GuestAdvert, HostAdvert } from "@berth/claims";
import type { ObservedDomain } from "@berth/model";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { guestPromise } from "../drivers/guest-promise.ts";
import { oneHost } from "./fake-agent.ts";

type Gossip = AgentSnapshot["gossip"][number];

export interface FleetLayout {
  /** The host names. The snapshot is that of the first host. */
  readonly hosts: readonly string[];
  /** Where each guest runs; null for nowhere. */
  readonly guests: Readonly<Record<string, string | null>>;
  /** The unreachable hosts, with the seconds since the last contact. */
  readonly silent?: Readonly<Record<string, number>>;
  /** For each host, the peers that report reaching it. */
  readonly heardBy?: Readonly<Record<string, readonly string[]>>;
  readonly voters?: readonly string[];
  readonly gossip?: readonly Gossip[];
  readonly advert?: Readonly<Record<string, Partial<HostAdvert>>>;
  readonly change?: Partial<AgentSnapshot>;
}

export function guestAdvertEntry(origin: string, guest: string, change: Partial<GuestAdvert> = {}): Gossip {
  const body: GuestAdvert = {
    kind: "guest",
    guest,
    uuid: `uuid-${guest}`,
    promised: true,
    mode: "quorum",
    owner: origin,
    inc: 1,
    epoch: 1,
    runId: `${origin}/1`,
    startedAtMs: 0,
    state: "running",
    classMatch: true,
    ...change,
  };
  return { ageMs: 100, what: { origin, life: 1, seq: 1, key: `guest/${guest}`, body } };
}

function hostAdvertEntry(origin: string, change: Partial<HostAdvert> = {}): Gossip {
  const body: HostAdvert = {
    kind: "host",
    inc: 1,
    weight: 1,
    memoryFreeKib: 2 ** 23,
    load: 1,
    draining: false,
    hypervisor: true,
    matches: ["any"],
    leased: true,
    ...change,
  };
  return { ageMs: 100, what: { origin, life: 1, seq: 1, key: "host", body } };
}

const domain = (name: string): ObservedDomain => ({
  name,
  uuid: `uuid-${name}`,
  state: "running",
  persistent: true,
  autostart: false,
  managedSave: false,
  vcpus: { current: 1, maximum: 1 },
  memoryKib: { current: 1024, maximum: 1024 },
});

/** Returns the first host's snapshot. The fleet is healthy unless `layout` specifies otherwise. */
export function buildSnapshot(layout: FleetLayout): AgentSnapshot {
  const { hosts, guests, silent = {}, heardBy = {}, voters = hosts.slice(0, 3), gossip = [], advert = {} } = layout;
  const [self = ""] = hosts;
  const base = oneHost();
  const members = hosts.map((hostId) => ({ hostId, peerId: `key-${hostId}`, addresses: [], role: "voter" as const }));
  const placed = Object.entries(guests);
  const votersHeard = voters.filter((host) => silent[host] === undefined).length;
  const votersNeeded = Math.floor(voters.length / 2) + 1;
  return {
    ...base,
    self,
    members: {
      ...base.members,
      members: members.map((member) => ({ ...member, disk: `disk-${member.hostId}`, hypervisor: true })),
    },
    peers: members.slice(1).map((member) => {
      const seconds = silent[member.hostId];
      const common = { features: [], queuedBytes: 0, heardBy: heardBy[member.hostId] ?? [] };
      if (seconds === undefined)
        return { member, state: "up", stateAgeMs: 60_000, heardAgeMs: 100, roundTripMs: 1, ...common };
      return { member, state: "down", stateAgeMs: seconds * 1000, heardAgeMs: seconds * 1000, ...common };
    }),
    claims: {
      ...base.claims,
      config: { ...base.claims.config, voters: voters.map((host) => ({ voter: `disk-${host}`, host })) },
      leaseRemainingMs: votersHeard >= votersNeeded ? 3_400 : 0,
      votersHeard,
      votersNeeded,
      guests: placed.flatMap(([guest, host]) => {
        if (host !== self) return [];
        const claim = { owner: self, inc: 1, epoch: 1, runId: `${self}/1` };
        return [{ guest, phase: "running" as const, owned: true, claim, reason: "owned and running here" }];
      }),
    },
    policy: { ...base.policy, promises: placed.map(([name]) => guestPromise(name)) },
    gossip: [
      ...hosts.map((host) => hostAdvertEntry(host, advert[host])),
      ...placed.flatMap(([guest, host]) => (host === null ? [] : [guestAdvertEntry(host, guest)])),
      ...gossip,
    ],
    observation: {
      ageMs: 100,
      what: { domains: placed.flatMap(([guest, host]) => (host === self ? [domain(guest)] : [])), networks: [] },
    },
    ...layout.change,
  };
}
