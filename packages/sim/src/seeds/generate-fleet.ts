import { grantMs, profiles } from "@berth/claims";
import { withTroubledAdoption } from "../faults/adoption.ts";
import { withAgentCrashes } from "../faults/agent-crashes.ts";
import { withBlockedProtocols } from "../faults/blocked-protocols.ts";
import { withCommands } from "../faults/commands.ts";
import { withData } from "../faults/data.ts";
import { endOf, type Fault, type FaultBody, forEverMs } from "../faults/faults.ts";
import { withFormerGuests } from "../faults/former-guests.ts";
import { withGuards } from "../faults/guards.ts";
import { withJobs } from "../faults/jobs.ts";
import { withLostStores } from "../faults/lost-stores.ts";
import { withMaintenance } from "../faults/maintenance.ts";
import { withManualActions } from "../faults/manual-actions.ts";
import { withContestedPin, withPinnedGuests } from "../faults/pins.ts";
import { type FaultTimes, generateFaults, randomDuration, withoutCollisions } from "../faults/plan.ts";
import { withProfileChanges } from "../faults/profile-changes.ts";
import { withRareFault } from "../faults/rare.ts";
import { withHalfCopies, withOfflineChanges, withRecordFaults } from "../faults/records.ts";
import { withReplicas } from "../faults/replicas.ts";
import { withEventsAfterReset } from "../faults/resets.ts";
import { withReusedNames } from "../faults/reused-names.ts";
import { withSiteShutdown } from "../faults/site.ts";
import { withSlowVoters } from "../faults/slow-voters.ts";
import { withLastingStandby, withScarceMemory } from "../faults/standbys.ts";
import { withStorage } from "../faults/storage.ts";
import { withSuccession } from "../faults/succession.ts";
import { Prng } from "../time/prng.ts";
import type { FleetSpec, GuestSpec, OnIsolated, ProfileName } from "../world/fleet-spec.ts";
import type { GeneratorOptions } from "./generator-options.ts";

/**
 * Generates a fleet from a seed: hosts, voters, profile, guests, timing and faults.
 *
 * The sizes are typical of real deployments (1, 2, 2 and a witness, 3, 5 or 9 hosts). Short profiles are chosen more
 * often: all profiles run the same code with different numbers, and a `lan` run costs a tenth of a `wan` run.
 */
interface Size {
  readonly hosts: number;
  readonly witnesses: number;
  readonly voters: readonly number[];
}

const sizes: readonly Size[] = [
  { hosts: 1, witnesses: 0, voters: [1] },
  { hosts: 2, witnesses: 0, voters: [1] },
  { hosts: 2, witnesses: 1, voters: [3] },
  { hosts: 3, witnesses: 0, voters: [3] },
  { hosts: 3, witnesses: 0, voters: [3] },
  { hosts: 5, witnesses: 0, voters: [3, 5] },
  { hosts: 9, witnesses: 0, voters: [3, 5] },
];

const profileNames: readonly ProfileName[] = [
  "fast",
  "fast",
  "lan",
  "lan",
  "lan-guarded",
  "lan-watchdog",
  "standard",
  "wan",
];

export function generateFleet(seed: number, given: GeneratorOptions = {}): FleetSpec {
  const options = given.mixed === true ? { ...randomOptions(seed), ...given } : given;
  const random = Prng.stream(seed, "fleet");
  const fitting = sizes.filter(({ hosts }) => options.hosts === undefined || hosts === options.hosts);
  const size = fitting.length > 0 ? random.pick(fitting) : sizeFor(options.hosts ?? 3);
  const profile = options.profile ?? random.pick(profileNames);
  const timing = options.timing ?? (random.chance(0.35) ? "adversarial" : "ordinary");
  const { hosts, witnesses } = size;
  const spares = random.chance(0.4) ? 1 : 0;
  const voters = randomVoters(random, hosts + witnesses, random.pick(size.voters));
  const guests = generateGuests(random, hosts);
  const rho = profiles[profile].rho;
  const withoutStandby = randomWithoutStandby(seed, hosts + witnesses);
  const base = { seed, profile, hosts, witnesses, spares, voters, guests, rho, timing, withoutStandby };
  const { fenceMs, stopMs: killMs, watchdogMs } = profiles[profile];
  const leaseMs = grantMs(profiles[profile]);
  const unkillable = watchdogMs > 0 || options.kinds?.includes("unkillable") === true;
  const times = { fenceMs, killMs, leaseMs, unkillable };
  const generated = generateFaults(
    { random, spec: base, times, kinds: options.kinds },
    8,
    settleMs(leaseMs),
    10 * fenceMs,
  );
  const faults = [...(options.extra ?? []), ...generated];
  const spec: FleetSpec = { ...base, faults, tailMs: recoveryMs(leaseMs, fenceMs, hosts) };
  const window = { times, fromMs: settleMs(leaseMs), forMs: 10 * fenceMs };
  const stored = (fleet: FleetSpec): FleetSpec =>
    withFinalFailure(withStorage(fleet, { ...window, hasWatchdog: watchdogMs > 0 }));
  if (options.kinds !== undefined || options.extra !== undefined) return options.storage === true ? stored(spec) : spec;
  const pinned = options.pins === true ? withContestedPin(withPinnedGuests(spec), window) : spec;
  const rare = withModeChange(
    withRareFault(withStalls(pinned, window), {
      ...window,
      always: options.rare === true,
      ...(options.resets === true && { kind: "reset-quorum" }),
    }),
    times,
  );
  const plain = stored(options.people === true ? withManualActions(rare, window) : rare);
  const maintained =
    options.maintenance === true ? withProfileChanges(withMaintenance(plain, window), window.fromMs) : plain;
  const isOffline = options.offlineChanges === true;
  const changed =
    options.data === true ? withRecordFaults(withData(maintained, window, isOffline), window) : maintained;
  const recorded = isOffline ? withOfflineChanges(changed, window) : changed;
  const copied = options.halfCopies === true ? withHalfCopies(recorded, window) : recorded;
  const probed = options.stores === true ? withLostStores(copied, window) : copied;
  const replicated = options.replicas === true ? withReplicas(probed, window) : probed;
  const former = options.former === true ? withFormerGuests(replicated, window) : replicated;
  const blocked = options.blocked === true ? withBlockedProtocols(former, window) : former;
  const crashing = options.crashes === true ? withAgentCrashes(blocked, window) : blocked;
  const commanded = options.commands === true ? withCommands(crashing, window) : crashing;
  const adopting = options.adoption === true ? withTroubledAdoption(commanded, window) : commanded;
  const named = options.names === true ? withReusedNames(adopting, window) : adopting;
  const reusing = options.succession === true && options.data === true ? withSuccession(named, window) : named;
  const unattended = options.standbys === true ? withLastingStandby(reusing, window) : reusing;
  const sized = options.memory === true ? withScarceMemory(unattended) : unattended;
  const working = options.guestJobs === true ? withJobs(sized, window) : sized;
  const fleet = { ...working, faults: withoutCollisions(working.faults) };
  const whole = options.lasting === true ? withLostHost(fleet, settleMs(leaseMs), 15 * fenceMs) : fleet;
  const sited = options.site === true ? withSiteShutdown(whole, window) : whole;
  const slowed = options.slow === true ? withSlowVoters(sited) : sited;
  const reset = options.resets === true ? withEventsAfterReset(slowed) : slowed;
  return options.guards === true ? withGuards(reset, window) : reset;
}

function randomOptions(seed: number): GeneratorOptions {
  const random = Prng.stream(seed, "mix");
  const [people, maintenance, data] = [random.chance(0.5), random.chance(0.5), random.chance(0.4)];
  return {
    people,
    maintenance,
    data,
    lasting: random.chance(0.25),
    rare: random.chance(0.25),
    former: random.chance(0.25),
    pins: Prng.stream(seed, "mix pins").chance(0.3),
    commands: Prng.stream(seed, "mix commands").chance(0.4),
    blocked: Prng.stream(seed, "mix blocked").chance(0.3),
    crashes: Prng.stream(seed, "mix crashes").chance(0.3),
    standbys: Prng.stream(seed, "mix standbys").chance(0.25),
    memory: Prng.stream(seed, "mix memory").chance(0.15),
    offlineChanges: Prng.stream(seed, "mix offline changes").chance(0.5),
    adoption: Prng.stream(seed, "mix adoption").chance(0.15),
    guestJobs: Prng.stream(seed, "mix jobs").chance(0.35),
    guards: Prng.stream(seed, "mix guards").chance(0.5),
    stores: Prng.stream(seed, "mix stores").chance(0.1),
    replicas: Prng.stream(seed, "mix replicas").chance(0.15),
  };
}

/** Time from power-on until every guest runs: the voters' quarantine, the claims and the starts. */
function settleMs(leaseMs: number): number {
  return leaseMs + 6000;
}

/**
 * Returns the time allowed for recovery after the last fault. A voter may just have restarted (quarantine) and be held
 * down, a host may have to lose its lease and its incarnation, a handover waits 5 s for its destination, an operator
 * retries after 10 s, and starts may be slow.
 */
export function recoveryMs(leaseMs: number, fenceMs: number, hosts: number): number {
  return 3 * leaseMs + 2 * fenceMs + 5000 + 5000 + 10_000 + 400 * hosts + 15_000;
}

export function endOfRun(spec: FleetSpec): number {
  const settled = settleMs(grantMs(profiles[spec.profile]));
  return Math.max(settled, endOf(spec.faults, spec.hosts + spec.witnesses)) + spec.tailMs + slowestCallMs(spec);
}

/** A start that began while libvirt was slow stays slow until it ends. A normal start takes under 2 s. */
function slowestCallMs({ faults }: FleetSpec): number {
  return faults.reduce((longest, f) => Math.max(longest, f.kind === "slow-hypervisor" ? f.factor * 2_000 : 0), 0);
}

function sizeFor(hosts: number): Size {
  return { hosts, witnesses: 0, voters: [hosts < 3 ? 1 : hosts < 10 ? 3 : 5] };
}

/** In a quarter of all fleets, most members have no standby, as during an upgrade. */
function randomWithoutStandby(seed: number, members: number): number[] {
  const random = Prng.stream(seed, "standby");
  return random.chance(0.25) ? [...Array(members).keys()].filter(() => random.chance(0.7)) : [];
}

function randomVoters(random: Prng, members: number, count: number): number[] {
  const all = Array.from({ length: members }, (_, node) => node);
  const voters: number[] = [];
  for (let i = 0; i < count && all.length > 0; i++) voters.push(...all.splice(random.below(all.length), 1));
  return voters.sort((a, b) => a - b);
}

function generateGuests(random: Prng, hosts: number): GuestSpec[] {
  const count = 1 + random.below(6);
  return Array.from({ length: count }, (_, index) => {
    const mode = random.chance(0.12) ? ("gossip" as const) : ("quorum" as const);
    return {
      name: `web${index + 1}`,
      mode,
      onIsolated: randomOnIsolated(random, mode),
      eligible: randomEligible(random, hosts),
      keep: random.pick(["longest_running", "newest_epoch"] as const),
      memoryMib: 1024,
      runsAlreadyOn: randomAlreadyOn(random, hosts),
    };
  });
}

function randomOnIsolated(random: Prng, mode: "quorum" | "gossip"): OnIsolated {
  if (mode === "gossip" && random.chance(0.6)) return { kind: "run" };
  if (random.chance(0.7)) return { kind: "pause" };
  return random.chance(0.5) ? { kind: "down" } : { kind: "pause-then-down", afterMs: random.pick([1000, 10_000]) };
}

function randomEligible(random: Prng, hosts: number): number[] {
  const all = Array.from({ length: hosts }, (_, node) => node);
  if (random.chance(0.6)) return all;
  const some = all.filter(() => random.chance(0.6));
  return some.length > 0 ? some : [random.below(hosts)];
}

/** Most guests initially run nowhere, some on one host, and a few on two. */
function randomAlreadyOn(random: Prng, hosts: number): number[] {
  if (!random.chance(0.12)) return [];
  const first = random.below(hosts);
  if (hosts > 1 && random.chance(0.25)) return [first, (first + 1) % hosts];
  return [first];
}

/** In half of all fleets, one host is lost for good after all other faults. Its guests must fail over promptly. */
function withFinalFailure(spec: FleetSpec): FleetSpec {
  const random = Prng.stream(spec.seed, "last blow");
  if (spec.hosts < 2 || !random.chance(0.5)) return spec;
  const host = random.below(spec.hosts);
  const forMs = forEverMs;
  const partitioned: FaultBody = { kind: "partition", side: [host], forMs };
  const noStorage: FaultBody = { kind: "storage-cut", hosts: [host], forMs };
  const failures: readonly (readonly FaultBody[])[] = [
    [partitioned],
    [partitioned, noStorage],
    [noStorage, partitioned],
    [{ kind: "agent-stop", host, forMs }],
    [{ kind: "agent-crash", host, forMs }],
    [{ kind: "power-loss", host, forMs }],
  ];
  const laterMs = Math.round(random.unit() * 1_000);
  const last = random.pick(failures).map((body, index): Fault => ({ ...body, atMs: index * laterMs }));
  return { ...spec, last };
}

/**
 * Adds a host that loses power permanently. Other faults end before liveness is checked; this one tests that the fleet
 * recovers without the host, and without any information that only that host has.
 *
 * Uses a separate random stream, so the other faults are unchanged. Fleets of fewer than three members are returned as
 * they are.
 */
function withLostHost(spec: FleetSpec, fromMs: number, forMs: number): FleetSpec {
  const members = spec.hosts + spec.witnesses;
  if (members < 3) return spec;
  const random = Prng.stream(spec.seed, "lasting");
  const atMs = Math.round(fromMs + random.unit() * forMs);
  const lost: Fault = { kind: "power-loss", host: random.below(members), atMs, forMs: forEverMs };
  return { ...spec, faults: [...spec.faults, lost].sort((a, b) => a.atMs - b.atMs) };
}

/** In one fleet of six, a guest switches between gossip and quorum mode during a fault. Half of them switch back. */
function withModeChange(spec: FleetSpec, times: FaultTimes): FleetSpec {
  const random = Prng.stream(spec.seed, "mode");
  const changed = random.below(spec.guests.length);
  const concurrent = spec.faults.length === 0 ? undefined : random.pick(spec.faults);
  const before = spec.guests[changed];
  if (!random.chance(1 / 6) || concurrent === undefined || before === undefined || before.runsAlreadyOn.length > 1)
    return spec;
  const forMs = "forMs" in concurrent ? (concurrent.forMs ?? 0) : times.fenceMs;
  const atMs = Math.round(concurrent.atMs - 4_000 + random.unit() * (4_000 + forMs));
  const other = before.mode === "gossip" ? "quorum" : "gossip";
  const faults: Fault[] = [{ atMs, kind: "mode", guest: changed, mode: other }];
  const laterMs = randomDuration(random, times) + 1_000;
  if (random.chance(0.5)) faults.push({ atMs: atMs + laterMs, kind: "mode", guest: changed, mode: before.mode });
  const guests = spec.guests.map((guest, index) => (index === changed ? { ...guest, changesMode: true } : guest));
  return { ...spec, guests, faults: [...spec.faults, ...faults].sort((a, b) => a.atMs - b.atMs) };
}

/** Blocks UDP in a quarter of all fleets, and gives half of them faults that only the lease threads can survive. */
function withStalls(spec: FleetSpec, window: { times: FaultTimes; fromMs: number; forMs: number }): FleetSpec {
  const random = Prng.stream(spec.seed, "stalls");
  const blocked = random.chance(0.25) ? { ...spec, blocksDatagrams: true } : spec;
  if (random.chance(0.5)) return blocked;
  const stalls = Array.from({ length: 1 + random.below(3) }, (): Fault => {
    // Half of the stalls start just before another fault, so that a fence or a seal hits a lease being extended.
    const other = spec.faults.length > 0 && random.chance(0.5) ? random.pick(spec.faults).atMs : undefined;
    const anyMs = window.fromMs + random.unit() * window.forMs;
    const atMs = other === undefined ? anyMs : Math.max(window.fromMs, other - random.unit() * window.times.fenceMs);
    return {
      kind: random.chance(0.7) ? "agent-stall" : "streams-lost",
      atMs: Math.round(atMs),
      host: random.below(spec.hosts + spec.witnesses),
      forMs: randomDuration(random, window.times),
    };
  });
  return { ...blocked, faults: withoutCollisions([...spec.faults, ...stalls].sort((a, b) => a.atMs - b.atMs)) };
}
