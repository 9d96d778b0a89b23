import { expect, test } from "vitest";
import { generateFleet } from "../../src/seeds/generate-fleet.ts";
import { runFleet } from "../../src/seeds/run-fleet.ts";
import { SimulationLog } from "../../src/time/simulation-log.ts";

test("the same seed gives the same trace with or without a log, and different seeds give different traces", () => {
  const hashes = new Set<string>();
  for (let seed = 1; seed <= 12; seed++) {
    const first = runFleet(generateFleet(seed));
    const second = runFleet(generateFleet(seed), { log: new SimulationLog() });
    expect(second.traceHash, `seed ${seed}`).toBe(first.traceHash);
    expect(second.events).toBe(first.events);
    hashes.add(first.traceHash);
  }
  expect(hashes.size).toBe(12);
});

test("seeds generate all fleet sizes, voter counts and profiles, and both timings", () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 300; seed++) {
    const { hosts, witnesses, voters, profile, timing } = generateFleet(seed);
    for (const fact of [`hosts ${hosts}+${witnesses}`, `voters ${voters.length}`, profile, timing]) seen.add(fact);
  }
  for (const fact of [
    ...["hosts 1+0", "hosts 2+0", "hosts 2+1", "hosts 3+0", "hosts 5+0", "hosts 9+0"],
    ...["voters 1", "voters 3", "voters 5"],
    ...["fast", "lan", "lan-watchdog", "standard", "wan"],
    ...["ordinary", "adversarial"],
  ]) {
    expect(seen, fact).toContain(fact);
  }
});

test("seeds generate every kind of fault that is within the assumptions", () => {
  const kinds = new Set<string>();
  for (let seed = 1; seed <= 500; seed++) for (const { kind } of generateFleet(seed).faults) kinds.add(kind);
  for (const kind of [
    "partition",
    "one-way",
    "deaf",
    "mute",
    "outage",
    "weather",
    "delay",
    "agent-crash",
    "agent-stop",
  ]) {
    expect(kinds).toContain(kind);
  }
  for (const kind of [
    "deadman-stop",
    "agent-restart",
    "wipe-disk",
    "slow-disk",
    "power-loss",
    "fleet-power-cut",
    "freeze",
  ]) {
    expect(kinds).toContain(kind);
  }
  for (const kind of [
    "libvirtd-restart",
    "slow-hypervisor",
    "hang",
    "unkillable",
    "hand-start",
    "hand-resume",
    "policy",
  ]) {
    expect(kinds).toContain(kind);
  }
  for (const kind of ["class", "add-host", "replace-voter", "drain", "release"]) expect(kinds).toContain(kind);
  for (const kind of ["lost-fsync", "drift", "both-stopped", "blind-freeze"]) expect(kinds).not.toContain(kind);
});

test("a fleet whose shutdown must be clean gets no hang from another option", () => {
  const fleets = Array.from({ length: 200 }, (_, seed) => generateFleet(seed, { site: true, guards: true }));
  const hangs = (isOrderly: boolean) =>
    fleets.some(
      (fleet) => (fleet.isOrderly === true) === isOrderly && fleet.faults.some(({ kind }) => kind === "both-stopped"),
    );
  expect([hangs(true), hangs(false)]).toEqual([false, true]);
});
