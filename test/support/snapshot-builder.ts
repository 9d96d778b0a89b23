import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import type { GuestAdvert, HostAdvert } from "@berth/claims";
import type { ObservedDomain } from "@berth/model";
import { guestPromise } from "./guest-promise.ts";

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

export function guestAdvertEntry(
  origin: string,
  guest: string,
  change: Partial<GuestAdvert> = {},
  ageMs = 100,
): Gossip {
  const body: GuestAdvert = {
    kind: "guest",
    guest,
    uuid: `uuid-${guest}`,
    promised: true,
    mode: "quorum",
    owner: origin,
    inc: 1,
    epoch: 1,
    runId: `${origin}/1/1`,
    startedAtMs: 0,
    state: "running",
    classMatch: true,
    ...change,
  };
  return { ageMs, what: { origin, life: 1, seq: 1, key: `guest/${guest}`, body } };
}

export function hostAdvertEntry(origin: string, change: Partial<HostAdvert> = {}, ageMs = 100): Gossip {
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
  return { ageMs, what: { origin, life: 1, seq: 1, key: "host", body } };
}

export const firstClaim = (owner: string) => ({ owner, inc: 1, epoch: 1, runId: `${owner}/1/1` });

export const observedDomain = (name: string, change: Partial<ObservedDomain> = {}): ObservedDomain => ({
  name,
  uuid: `uuid-${name}`,
  state: "running",
  persistent: true,
  autostart: false,
  managedSave: false,
  vcpus: { current: 1, maximum: 1 },
  memoryKib: { current: 1024, maximum: 1024 },
  ...change,
});

const profile = { name: "lan", renewMs: 1000, fenceMs: 4000, killMs: 500, stopMs: 1000, watchdogMs: 0, rho: 0.01 };

/** Returns the first host's snapshot. The fleet is healthy unless `layout` specifies otherwise. */
export function buildSnapshot(layout: FleetLayout): AgentSnapshot {
  const { hosts, guests, silent = {}, heardBy = {}, voters = hosts.slice(0, 3), gossip = [], advert = {} } = layout;
  const [self = ""] = hosts;
  const members = hosts.map((hostId) => ({ hostId, peerId: `key-${hostId}`, addresses: [], role: "voter" as const }));
  const placed = Object.entries(guests);
  const votersHeard = voters.filter((host) => silent[host] === undefined).length;
  const votersNeeded = Math.floor(voters.length / 2) + 1;
  return {
    fleet: "shop",
    self,
    release: "0.1.0",
    wallClockMs: Date.UTC(2026, 4, 17, 12),
    upMs: 60_000,
    deadMan: { sign: "alive" },
    degraded: [],
    counters: { received: 4, "bad-proof": 2 } as AgentSnapshot["counters"],
    facts: new Map(),
    acts: [],
    draining: false,
    members: {
      fleet: "shop",
      number: 1,
      fleetKey: "k",
      rotations: [],
      signature: "s",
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
      inc: 1,
      life: 1,
      config: {
        number: 1,
        profile: { ...profile, pollMs: 50, clockResolutionMs: 10 },
        voters: voters.map((host) => ({ voter: `disk-${host}`, host })),
      },
      leaseRemainingMs: votersHeard >= votersNeeded ? 3_400 : 0,
      votersHeard,
      votersNeeded,
      guests: placed.flatMap(([guest, host]) => {
        if (host !== self) return [];
        const claim = firstClaim(self);
        return [{ guest, phase: "running" as const, owned: true, claim, reason: "owned and running here" }];
      }),
    },
    policy: {
      generation: 3,
      digest: "abc",
      files: [],
      guarded: [],
      classes: new Set(["any"]),
      diagnostics: [],
      bad: false,
      promises: placed.map(([name]) => guestPromise(name)),
    },
    gossip: [
      ...hosts.map((host) => hostAdvertEntry(host, advert[host])),
      ...placed.flatMap(([guest, host]) => (host === null ? [] : [guestAdvertEntry(host, guest)])),
      ...gossip,
    ],
    observation: {
      ageMs: 100,
      what: {
        domains: placed.flatMap(([guest, host]) => (host === self ? [observedDomain(guest)] : [])),
        networks: [],
      },
    },
    ...layout.change,
  };
}

/** Returns the snapshot of h1, which runs web1 and has no promises, member list or gossip. */
export function oneHost(change: Partial<AgentSnapshot> = {}): AgentSnapshot {
  const { policy, members, ...rest } = buildSnapshot({ hosts: ["h1"], guests: { web1: "h1" } });
  return { ...rest, policy: { ...policy, promises: [] }, members: { ...members, members: [] }, gossip: [], ...change };
}
