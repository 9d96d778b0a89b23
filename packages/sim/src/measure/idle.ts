import { createHost, type Host, type HostEvent, type HostInit, profiles, type Ready } from "@berth/claims";
import { productionBuilds } from "../host/builds.ts";
import { type FleetSpec, nodeName, type ProfileName } from "../world/fleet-spec.ts";
import { World } from "../world/world.ts";
import { table } from "./statistics.ts";

/**
 * Measures the protocol's work per host and second in an idle fleet of eleven hosts, five voters and a thousand guests.
 *
 * The counts are averaged separately for voters and non-voters. `moments` counts the 10 ms slots in which the protocol
 * had any work, because work that falls due together costs one CPU wakeup.
 */
const hosts = 11;
const voters = 5;
const guests = 1_000;
const settledMs = 130_000;
const measuredMs = 120_000;
const slotMs = 10;

class IdleCount {
  readonly #counts = new Map<string, number>();
  #lastSlot = -1;

  add(name: string, by = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + by);
  }

  stepped(event: HostEvent, nowMs: number): void {
    this.add(event.kind === "message" ? `in: ${event.message.kind}` : `event: ${event.kind}`);
    const slot = Math.floor(nowMs / slotMs);
    if (slot !== this.#lastSlot) this.add("moments");
    this.#lastSlot = slot;
  }

  took(ready: Ready): void {
    if (ready.persist.length > 0) this.add("durable writes");
    this.add("records", ready.persist.length);
    if (ready.feed !== undefined) this.add("dead-man's file");
    for (const { to, message } of ready.send) {
      this.add(`out: ${message.kind}`);
      if (to === "*" && message.kind === "gossip-push") this.add("signed entries", message.entries.length);
    }
  }

  get names(): readonly string[] {
    return [...this.#counts.keys()];
  }

  rate(name: string, before: IdleCount, ms: number): number {
    return ((this.#counts.get(name) ?? 0) - (before.#counts.get(name) ?? 0)) / (ms / 1000);
  }

  copy(): IdleCount {
    const same = new IdleCount();
    for (const [name, count] of this.#counts) same.add(name, count);
    return same;
  }
}

export interface IdleRates {
  readonly names: readonly string[];
  rate(name: string, voting: boolean): number;
}

export function measureIdle(profile: ProfileName): IdleRates {
  const counts = new Map<string, IdleCount>();
  const builds = {
    ...productionBuilds,
    host: (init: HostInit): Host => {
      const count = new IdleCount();
      counts.set(init.host, count);
      return counted(createHost(init), count);
    },
  };
  const spec = idleFleet(profile);
  const world = new World(spec, { builds, steadyHypervisors: true });
  world.runUntil(settledMs);
  const before = new Map([...counts].map(([host, count]) => [host, count.copy()]));
  world.runUntil(settledMs + measuredMs);
  const nothing = new IdleCount();
  const voting = new Set(spec.voters.map((node) => nodeName(spec, node)));
  return {
    names: [...new Set([...counts.values()].flatMap(({ names }) => names))].sort(),
    rate: (name, votes) => {
      const chosen = [...counts].filter(([host]) => voting.has(host) === votes);
      const rates = chosen.map(([host, count]) => count.rate(name, before.get(host) ?? nothing, measuredMs));
      return rates.reduce((sum, rate) => sum + rate, 0) / rates.length;
    },
  };
}

function counted(core: Host, count: IdleCount): Host {
  return {
    step: (event, now) => {
      count.stepped(event, now.monoMs);
      core.step(event, now);
    },
    takeReady: () => {
      const ready = core.takeReady();
      count.took(ready);
      return ready;
    },
    view: (now) => core.view(now),
    owns: (guest) => core.owns(guest),
    summary: (now) => core.summary(now),
    stops: (now, guest) => core.stops(now, guest),
    placementSnapshot: (now) => core.placementSnapshot(now),
    refusesArrival: (guest, from, now) => core.refusesArrival(guest, from, now),
    refusesExecution: (guest, now) => core.refusesExecution(guest, now),
    guest: (guest) => core.guest(guest),
    advertsOf: (guest) => core.advertsOf(guest),
    mayRunGuests: (host, inc, now) => core.mayRunGuests(host, inc, now),
    mayRunOn: (guest, now, seen) => core.mayRunOn(guest, now, seen),
    mayRunStep: (turn, now) => core.mayRunStep(turn, now),
    leaseTerm: (now) => core.leaseTerm(now),
    endedRunOf: (host) => core.endedRunOf(host),
    jobPauses: () => core.jobPauses(),
    gossipEntries: (now) => core.gossipEntries(now),
  };
}

function idleFleet(profile: ProfileName): FleetSpec {
  const everyHost = Array.from({ length: hosts }, (_, node) => node);
  return {
    seed: 1,
    profile,
    hosts,
    witnesses: 0,
    spares: 0,
    voters: everyHost.slice(0, voters),
    guests: Array.from({ length: guests }, (_, index) => ({
      name: `vm${index + 1}`,
      mode: "quorum" as const,
      onIsolated: { kind: "pause" as const },
      eligible: everyHost,
      keep: "longest_running" as const,
      memoryMib: 64,
      runsAlreadyOn: [],
    })),
    rho: profiles[profile].rho,
    timing: "ordinary",
    faults: [],
    tailMs: 0,
  };
}

export function reportIdle(print: (line: string) => void): boolean {
  for (const profile of ["lan", "fast"] as const) {
    const rates = measureIdle(profile);
    const rows = rates.names.map((name) => [
      name,
      rates.rate(name, true).toFixed(2),
      rates.rate(name, false).toFixed(2),
    ]);
    print(`One idle host of ${hosts} with ${guests} guests in all, per second (profile ${profile}, ${voters} voters)`);
    print(table(["what", "voter", "non-voter"], rows));
    print("");
  }
  return true;
}
