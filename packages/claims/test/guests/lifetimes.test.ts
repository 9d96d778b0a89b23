import { describe, expect, test } from "vitest";
import type { FleetHost, PromisedGuest } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];
const deleted = promised("g", { wanted: "down", isDeleted: true });

function runningFleet(): SmallFleet {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  return fleet;
}

function follow(fleet: SmallFleet, ...policies: PromisedGuest[][]): void {
  for (const policy of policies) {
    fleet.setPolicy(policy);
    fleet.advance(15_000);
  }
}

function stop(fleet: SmallFleet): void {
  fleet.deliver("h1", { kind: "operator", command: { kind: "stop", guest: "g", by: "ops", stamp: fleet.nowMs } });
  fleet.advance(5_000);
}

function restartAgents(fleet: SmallFleet, names = hosts): void {
  for (const host of names) fleet.startAgent(host);
  fleet.advance(15_000);
}

/** Returns what h2 does to a copy that already runs there when policy promises it. */
function actionsOnImport(fleet: SmallFleet): readonly string[] {
  fleet.place("h2", "g", "running");
  fleet.advance(2_000);
  fleet.machine("h2").actions.length = 0;
  follow(fleet, [promised("g", { hasRecordedDisks: true })]);
  return fleet.machine("h2").actions;
}

describe("a deleted guest's name", () => {
  test("is adopted again, even after a stop and a restart of all agents", () => {
    const fleet = runningFleet();
    stop(fleet);
    follow(fleet, [deleted], []);
    restartAgents(fleet);
    expect(actionsOnImport(fleet)).toEqual([]);
    expect(fleet.machine("h2").agent?.owns("g")).toBe(true);
  });

  test("is adopted by a host that knows the deletion only from a state record", () => {
    const fleet = runningFleet();
    fleet.powerOff("h2");
    follow(fleet, [deleted], []);
    fleet.powerOn("h2");
    fleet.advance(1_000);
    fleet.deliver("h2", { kind: "former-guests", guests: [{ guest: "g", ending: "deletion" }] });
    expect(actionsOnImport(fleet)).toEqual([]);
  });

  test("is not started elsewhere while a silent host may run a restored copy", () => {
    const fleet = runningFleet();
    follow(fleet, [deleted], []);
    fleet.place("h2", "g", "running");
    fleet.advance(3_000);
    fleet.stopAgent("h2");
    restartAgents(fleet, ["h1", "h3"]);
    follow(fleet, [promised("g")]);
    fleet.advance(120_000);
    expect(fleet.running("g")).toEqual(["h2"]);
  });

  test.each([
    ["ends for a new guest", [[deleted], [], [promised("g")]], 1],
    ["stays for a rollback", [[deleted], [], [promised("g", { hasRecordedDisks: true })]], 0],
    ["stays if the promise was only dropped", [[], [promised("g")]], 0],
  ])("has a stop that %s", (_, policies, copies) => {
    const fleet = runningFleet();
    stop(fleet);
    follow(fleet, ...policies);
    expect(fleet.running("g")).toHaveLength(copies);
  });

  test("keeps its successor's stop when a host learns of the successor late", () => {
    const fleet = runningFleet();
    stop(fleet);
    follow(fleet, [deleted], []);
    for (const host of ["h1", "h2"]) fleet.setPolicy([promised("g")], host);
    fleet.advanceUntil(() => fleet.running("g").length === 1, 60_000);
    stop(fleet);
    follow(fleet, [promised("g")]);
    expect(fleet.running("g")).toEqual([]);
  });

  test("passes no hold to a new guest", () => {
    const fleet = runningFleet();
    follow(fleet, [deleted]);
    fleet.deliver("h1", { kind: "operator", command: { kind: "hold", subject: "guest/g", forMs: 600_000, stamp: 1 } });
    follow(fleet, [], [promised("g")]);
    expect(fleet.running("g")).toHaveLength(1);
  });

  test.each([
    ["a new guest", {}, 0],
    ["a rollback", { hasRecordedDisks: true } as const, 1],
  ])("is exempt from a cordon only for the same guest: %s", (_, more, copies) => {
    const fleet = runningFleet();
    for (const host of hosts) fleet.deliver(host, { kind: "operator", command: { kind: "cordon" } });
    follow(fleet, [deleted], [], [promised("g", more)]);
    expect(fleet.running("g")).toHaveLength(copies);
  });

  test("passes no back-off to a new guest", () => {
    const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
    for (const host of hosts) fleet.machine(host).failing.add("start-paused");
    fleet.advance(300_000);
    follow(fleet, [deleted]);
    for (const host of hosts) fleet.machine(host).failing.clear();
    fleet.setPolicy([promised("g")]);
    expect(JSON.stringify(hosts.map((host) => fleet.view(host)?.guests))).not.toContain("no such image");
    fleet.advanceUntil(() => fleet.running("g").length === 1, 3_000);
  });
});

test("a copy that was started while the promise was only dropped is not adopted", () => {
  const fleet = runningFleet();
  follow(fleet, [promised("g", { wanted: "down" })], []);
  expect(actionsOnImport(fleet)).toContain("suspend g");
});

const list = (key?: string, store = key): FleetHost[] => [
  ...hosts.map((host) => ({ host, hypervisor: true, classes: [] })),
  ...(key && store ? [{ host: "h4", hypervisor: true, classes: [], identity: { key, store } }] : []),
];

function withReinstalledHost(): SmallFleet {
  const fleet = new SmallFleet({ hosts: [...hosts, "h4"], members: list("old") });
  fleet.advance(15_000);
  fleet.deliver("h4", { kind: "operator", command: { kind: "restarting", forMs: 60_000, stamp: 1 } });
  fleet.advance(500);
  fleet.powerOff("h4");
  fleet.advance(100);
  for (const members of [list(), list("new")])
    for (const host of hosts) fleet.deliver(host, { kind: "members", hosts: members });
  fleet.machine("h4").store.clear();
  fleet.powerOn("h4");
  return fleet;
}

test("a reinstalled host waits for its predecessor's lease, and is not taken for a clone", () => {
  const fleet = withReinstalledHost();
  expect(fleet.advanceUntil(() => (fleet.view("h4")?.leaseRemainingMs ?? 0) > 0, 15_000)).toBeGreaterThan(3_000);
  const codes = [...fleet.machines.values()].flatMap(({ notes }) => notes.map(({ code }) => code));
  expect(codes.filter((code) => code.endsWith("_CLONED"))).toEqual([]);
});

test("a change of voters does not wait for the restart that a replaced host has announced", () => {
  const fleet = withReinstalledHost();
  fleet.deliver("h1", {
    kind: "operator",
    command: { kind: "change-voters", voters: fleet.config.voters.slice(0, 1) },
  });
  fleet.advance(10_000);
  expect(fleet.view("h1")?.config.number).toBe(2);
});

describe("a former host's adverts", () => {
  const advertAtH1 = (fleet: SmallFleet) =>
    fleet
      .machine("h1")
      .agent?.gossipEntries(fleet.now())
      .find(({ entry }) => entry.origin === "h4" && entry.key === "host")?.entry.body;
  const formerRun = 2 ** 48 + 1;

  /** The run number of h4 is above any that a new installation can get. */
  function withDrainedDeadHost(): SmallFleet {
    const fleet = new SmallFleet({ hosts: [...hosts, "h4"], members: list("old"), off: ["h4"] });
    const value = { inc: 1, nonce: "old", bootId: "old", life: formerRun };
    fleet.machine("h4").store.set("identity", { kind: "identity", value });
    fleet.powerOn("h4");
    fleet.deliver("h4", { kind: "operator", command: { kind: "drain" } });
    fleet.advance(15_000);
    fleet.powerOff("h4");
    fleet.advance(100);
    return fleet;
  }

  function setMembers(fleet: SmallFleet, members: FleetHost[]): void {
    // The transport rejects what a former key has signed.
    fleet.drop = (from, _to, message) =>
      from !== "h4" && message.kind === "gossip-push" && message.entries.some(({ life }) => life >= formerRun);
    for (const host of hosts) fleet.deliver(host, { kind: "members", hosts: members });
  }

  test("end at once with its replacement", () => {
    const fleet = withDrainedDeadHost();
    setMembers(fleet, list("new"));
    expect(advertAtH1(fleet)).toBeUndefined();
  });

  test("stay if it only rotates its key", () => {
    const fleet = withDrainedDeadHost();
    setMembers(fleet, list("new", "old"));
    expect(advertAtH1(fleet)).toMatchObject({ draining: true });
  });

  test("end after its removal, once its lease must have expired", () => {
    const fleet = withDrainedDeadHost();
    setMembers(fleet, list());
    expect(advertAtH1(fleet)).toBeDefined();
    fleet.advance(30_000);
    expect(advertAtH1(fleet)).toBeUndefined();
  });

  test("are outranked by its successor at peers that keep them, as earlier releases do", () => {
    const fleet = withDrainedDeadHost();
    setMembers(fleet, list("old"));
    fleet.machine("h4").store.clear();
    fleet.powerOn("h4");
    fleet.advance(15_000);
    expect(advertAtH1(fleet)).toMatchObject({ draining: false });
  });
});
