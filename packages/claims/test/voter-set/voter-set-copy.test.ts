import { expect, test } from "vitest";
import { applyRecord, type HostId, type Message, type Register } from "../../src/index.ts";
import type { Rules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4"];
const voters = (names: readonly HostId[]) => names.map((host) => ({ voter: `disk-${host}`, host }));

function released(n: number): Register {
  const ballot = { n, host: "h1", life: 1 };
  return { promised: ballot, acceptedBallot: ballot, value: { owner: null, inc: 0, epoch: n, runId: "" } };
}

/** Returns voters on h1 to h3 with `count` extra registers, and an empty voter disk on h4. */
function aged(count: number, rules: Partial<Rules> = {}): SmallFleet {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], off: hosts, rules });
  applyRecord(fleet.machine("h4").store, { kind: "voter-disk", value: { voter: "disk-h4" } });
  for (const host of hosts.slice(0, 3))
    for (let n = 0; n < count; n += 1)
      applyRecord(fleet.machine(host).store, { kind: "voter-register", guest: `job${n}`, value: released(2) });
  for (const host of hosts) fleet.powerOn(host);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  fleet.advance(6_000);
  fleet.messages = [];
  return fleet;
}

function change(fleet: SmallFleet, names: readonly HostId[], on = "h4"): void {
  fleet.deliver(on, { kind: "operator", command: { kind: "change-voters", voters: voters(names) } });
}

const jobsOn = (fleet: SmallFleet, host: HostId) =>
  [...fleet.machine(host).store.keys()].filter((key) => key.startsWith("voter-register/job")).length;
const firstSent = (fleet: SmallFleet, kind: Message["kind"]) => fleet.messages.find((m) => m.message.kind === kind);
const isActive = (fleet: SmallFleet, host: HostId) =>
  fleet.view(host)?.config.number === 2 && fleet.view(host)?.voter?.active === true;
const suspends = (fleet: SmallFleet) =>
  hosts.flatMap((host) => fleet.machine(host).actions.filter((action) => /suspend/.test(action)));

function send(fleet: SmallFleet, request: object): Message | undefined {
  const sent = fleet.messages.length;
  fleet.deliver("h1", { kind: "message", from: "h4", message: { fleet: "f", cfg: 1, life: 0, ...request } as Message });
  return fleet.messages.slice(sent).find(({ message }) => message.kind.endsWith("-reply"))?.message;
}

/** Follows the cursors for as long as the voter answers. */
function read(fleet: SmallFleet, from: string): { guests: string[]; cursor: string | undefined } {
  const guests: string[] = [];
  let cursor: string | undefined = from;
  while (cursor !== undefined) {
    const reply = send(fleet, { kind: "snapshot", cursor });
    if (reply?.kind !== "snapshot-reply") break;
    guests.push(...reply.page.registers.map(({ guest }) => guest));
    cursor = reply.nextCursor;
  }
  return { guests, cursor };
}

const successor = (fleet: SmallFleet, names: readonly HostId[]) => ({
  ...fleet.config,
  number: 2,
  voters: voters(names),
  previous: { number: 1, voters: fleet.config.voters },
});
const promise = (fleet: SmallFleet, guest: string, n: number) =>
  send(fleet, { kind: "prepare", ballot: { n, host: "h4", life: 0 }, guests: [guest] });

test("the time from the seal to the activation does not depend on the number of registers", () => {
  const windows = [0, 10_000].map((count) => {
    const fleet = aged(count);
    change(fleet, ["h4"]);
    fleet.advanceUntil(() => isActive(fleet, "h4"), 10_000);
    fleet.advance(5_000);
    expect(jobsOn(fleet, "h4")).toBe(count);
    expect(suspends(fleet)).toEqual([]);
    const { trace } = fleet.machine("h4");
    const activation = trace.slice(trace.findIndex((line) => line.startsWith("send activate")));
    expect(activation.filter((line) => line.startsWith("persist voter-register/job"))).toEqual([]);
    return (firstSent(fleet, "activate-reply")?.atMs ?? Number.NaN) - (firstSent(fleet, "seal")?.atMs ?? 0);
  });
  expect(windows[0]).toBeLessThan(50);
  expect(windows[1]).toBe(windows[0]);
});

test("a voter that is in both sets does not rewrite registers that it already has", () => {
  const fleet = aged(500);
  change(fleet, ["h1", "h2", "h4"]);
  fleet.advanceUntil(() => ["h1", "h2", "h4"].every((host) => isActive(fleet, host)), 5_000);
  expect(fleet.machine("h1").trace.filter((line) => line.startsWith("persist voter-register/job"))).toEqual([]);
  expect(jobsOn(fleet, "h4")).toBe(500);
});

test("old voters whose Berth version cannot serve an advance copy are copied after the seal", () => {
  const fleet = aged(500);
  fleet.drop = (_from, to, { kind }) => kind === "snapshot" && fleet.view(to)?.voter?.sealed !== true;
  change(fleet, ["h4"]);
  fleet.advanceUntil(() => isActive(fleet, "h4"), 6_000);
  expect(jobsOn(fleet, "h4")).toBe(500);
  expect(suspends(fleet)).toEqual([]);
});

test("no voter is sealed if the new voter does not respond, and another change can follow", () => {
  const fleet = aged(0);
  fleet.drop = (_from, to, { kind }) => to === "h4" && kind === "install";
  change(fleet, ["h4"], "h1");
  fleet.advance(15_000);
  expect(fleet.machine("h1").notes.map(({ code }) => code)).toContain("CHANGE_REFUSED");
  expect(firstSent(fleet, "seal")).toBeUndefined();
  expect(suspends(fleet)).toEqual([]);
  change(fleet, ["h2"], "h1");
  fleet.advanceUntil(() => isActive(fleet, "h2"), 2_000);
});

test.each(hosts)("a restart of %s at any step loses no register", (restarted) => {
  for (let atMs = 0; atMs < 130; atMs += 7) {
    const fleet = aged(300);
    change(fleet, ["h4"], "h3");
    fleet.advance(atMs);
    fleet.stopAgent(restarted);
    fleet.advance(20);
    fleet.startAgent(restarted);
    fleet.advance(3_000);
    if (fleet.view("h3")?.config.number === 1) change(fleet, ["h4"], "h3");
    fleet.advanceUntil(() => isActive(fleet, "h4"), 15_000);
    expect(jobsOn(fleet, "h4")).toBe(300);
    expect(fleet.machine("h4").store.get("voter-register/g")).toBeDefined();
  }
});

test.each([
  ["production rules", {}, true],
  ["a voter that ends a snapshot before its seal", { endsSnapshot: () => true }, false],
  ["a voter that overlooks changes", { changedSinceBaseline: () => false }, false],
])("a ballot promised between the advance copy and the seal is in the snapshot: %s", (_name, rules, holds) => {
  const fleet = aged(200, rules);
  const { cursor } = read(fleet, "base");
  promise(fleet, "job7", 9);
  send(fleet, { kind: "seal", next: successor(fleet, ["h4"]) });
  expect(cursor === undefined ? [] : read(fleet, cursor).guests).toEqual(holds ? ["job7"] : []);
});

test.each([
  ["production rules", {}, true],
  ["a voter that mixes baselines", { isSameBaseline: () => true }, false],
])("a copy misses nothing if its source restarts and loses the baseline: %s", (_name, rules, holds) => {
  const fleet = aged(200, rules);
  const { cursor = "" } = read(fleet, "base");
  promise(fleet, "job7", 9);
  fleet.stopAgent("h1");
  fleet.startAgent("h1");
  read(fleet, "base");
  send(fleet, { kind: "seal", next: successor(fleet, ["h4"]) });
  expect(read(fleet, cursor).guests.includes("job7")).toBe(holds);
});

test.each([
  ["production rules", {}, true],
  ["a voter that merges before the activation", { mergesBeforeActivation: () => true }, false],
])(
  "copying registers does not make an active voter accept a ballot below the promised one: %s",
  (_name, rules, holds) => {
    const fleet = aged(0, rules);
    promise(fleet, "x", 9);
    const page = { hosts: [], registers: [{ guest: "x", register: released(5) }] };
    const next = successor(fleet, ["h1"]);
    send(fleet, { kind: "install", next, copy: "c", pageNumber: 0, pageCount: 1, page });
    const reply = promise(fleet, "x", 10);
    expect(reply?.kind === "prepare-reply" && reply.results[0]?.value === undefined).toBe(holds);
    send(fleet, { kind: "activate", next, copy: "c", pageCount: 1 });
    expect(fleet.machine("h1").store.get("voter-register/x")).toMatchObject({ value: { value: { epoch: 5 } } });
  },
);
