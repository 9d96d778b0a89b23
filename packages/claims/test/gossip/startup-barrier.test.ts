import { expect, test } from "vitest";
import type { FleetHost, HostId } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const five = ["h1", "h2", "h3", "h4", "h5"];
const names = (count: number) => Array.from({ length: count }, (_, i) => `vm${i}`);
const listed = (hosts: readonly HostId[], classes = (_host: HostId): readonly string[] => []): FleetHost[] =>
  hosts.map((host) => ({ host, hypervisor: true, classes: classes(host) }));

/** Starts the hosts one after the other with `count` shared guests, and waits until every guest runs. */
function started(order: readonly HostId[], betweenMs: number, count = 100): SmallFleet {
  const guests = names(count).map((g) => promised(g));
  const fleet = new SmallFleet({ hosts: five, off: five, guests });
  for (const host of order) {
    fleet.powerOn(host);
    fleet.advance(betweenMs);
  }
  fleet.advanceUntil(() => names(count).every((g) => fleet.running(g).length === 1), 20_000);
  return fleet;
}

/** Other guests would wait for a missing member's first report, however long that takes. */
const created = { hasNoEarlierCopy: true } as const;

const loads = (fleet: SmallFleet) => five.map((host) => fleet.machine(host).domains.size);

test.each([
  ["all at once", five, 0],
  ["within 3 s, voters first", five, 750],
  ["within 3 s, voters last", ["h5", "h4", "h3", "h2", "h1"], 750],
  ["within 3 s, in another order", ["h4", "h1", "h5", "h3", "h2"], 750],
] as const)("five hosts that start %s get about equal shares of a hundred guests", (_how, order, betweenMs) => {
  const shares = loads(started(order, betweenMs));
  expect(Math.min(...shares)).toBeGreaterThanOrEqual(18);
  expect(Math.max(...shares)).toBeLessThanOrEqual(22);
});

test("after a fleet-wide power cut each guest starts on its former host, even if the hosts boot one after the other", () => {
  const fleet = started(five, 0, 20);
  const before = names(20).map((g) => fleet.running(g)[0]);
  fleet.advance(5_000);
  for (const host of five) fleet.powerOff(host);
  fleet.advance(20_000);
  for (const host of ["h3", "h5", "h1", "h4", "h2"]) {
    fleet.powerOn(host);
    fleet.advance(750);
  }
  fleet.advanceUntil(() => names(20).every((g) => fleet.running(g).length === 1), 15_000);
  expect(names(20).map((g) => fleet.running(g)[0])).toEqual(before);
});

test("a member that never comes up is waited for at most 5 s, and its share goes to the others", () => {
  const guests = names(20).map((g) => promised(g, created));
  const fleet = new SmallFleet({ hosts: five, off: ["h5"], guests });
  fleet.advance(8_000);
  expect(names(20).filter((g) => fleet.running(g).length === 0).length).toBeGreaterThan(0);
  fleet.advanceUntil(() => names(20).every((g) => fleet.running(g).length === 1), 3_500);
  expect(Math.max(...loads(fleet))).toBeLessThanOrEqual(6);
});

test("a guest that only one host matches starts without waiting for missing members once another host advertises no match", () => {
  const mine = (host: HostId) => [
    promised("pinned", { ...created, placementKey: "h1_class", classMatch: host === "h1", eligible: host === "h1" }),
    promised("any"),
  ];
  const fleet = new SmallFleet({ hosts: five, off: ["h4", "h5"] });
  for (const host of five) fleet.setPolicy(mine(host), host);
  expect(fleet.advanceUntil(() => fleet.running("pinned").length === 1, 20_000)).toBeLessThan(4_600);
});

test("a guest whose class is a host's own name waits for no other host", () => {
  const own = (host: HostId) => [`${host}_example_com`];
  const guests = names(10).map((g) => promised(g, { ...created, placementKey: "h1_example_com" }));
  const hosts = ["h1", "h2"];
  const fleet = new SmallFleet({ hosts, off: ["h2"], voters: ["h1"], guests, members: listed(hosts, own) });
  expect(fleet.advanceUntil(() => names(10).every((g) => fleet.running(g).length === 1), 20_000)).toBeLessThan(4_600);
});

test("a single-host fleet starts its guests without waiting for other members", () => {
  const guests = names(10).map((g) => promised(g));
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], guests });
  expect(fleet.advanceUntil(() => names(10).every((g) => fleet.running(g).length === 1), 20_000)).toBeLessThan(4_600);
});

test("a host that was dead before this one started is not waited for", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], witnesses: ["w"], voters: ["h1", "h2", "w"] });
  fleet.advance(6_000);
  fleet.powerOff("h2");
  fleet.advance(20_000);
  fleet.stopAgent("h1");
  fleet.startAgent("h1");
  fleet.setPolicy(names(10).map((g) => promised(g)));
  expect(fleet.advanceUntil(() => names(10).every((g) => fleet.running(g).length === 1), 20_000)).toBeLessThan(6_000);
});

test("a removed host is not planned for, whatever it last advertised", () => {
  const fleet = started(five, 0, 10);
  fleet.advance(3_000);
  fleet.machine("h5").isPartitioned = true;
  const left = listed(["h1", "h2", "h3", "h4"]);
  for (const host of five) fleet.deliver(host, { kind: "members", hosts: left });
  const more = [...names(10), ...names(30).map((g) => `new-${g}`)].map((g) => promised(g));
  for (const host of ["h1", "h2", "h3", "h4"]) fleet.setPolicy(more, host);
  const fresh = names(30).map((g) => `new-${g}`);
  expect(fleet.advanceUntil(() => fresh.every((g) => fleet.running(g).length === 1), 5_000)).toBeLessThan(2_500);
});

test("new guests of a class that is in use are spread, although their policy reaches the hosts a second apart", () => {
  const fleet = new SmallFleet({ hosts: five, guests: [promised("first")] });
  fleet.advance(30_000);
  const guests = [promised("first"), ...names(100).map((g) => promised(g))];
  for (const host of five) {
    fleet.setPolicy(guests, host);
    fleet.advance(1_000);
  }
  fleet.advanceUntil(() => names(100).every((g) => fleet.running(g).length === 1), 10_000);
  const shares = loads(fleet);
  expect(Math.min(...shares)).toBeGreaterThanOrEqual(10);
  expect(Math.max(...shares)).toBeLessThanOrEqual(30);
});

test("a host claims no more guests than fit into its memory, even within one step", () => {
  const guests = names(40).map((g) => promised(g, { memoryKib: 1_000 }));
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"], guests });
  fleet.deliver("h1", { kind: "capacity", weight: 1, memoryFreeKib: 12_500, hypervisorUp: true });
  fleet.advanceUntil(() => names(40).every((g) => fleet.running(g).length === 1), 20_000);
  expect(fleet.machine("h1").domains.size).toBeLessThanOrEqual(12);
});

test("memory promised to a host's guests counts as taken even if they do not use it yet", () => {
  const guests = names(20).map((g) => promised(g, { memoryKib: 1_000 }));
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests });
  const capacity = { kind: "capacity", weight: 1, memoryFreeKib: 1_000_000, memoryForGuestsKib: 8_500 } as const;
  for (const host of ["h1", "h2", "h3"]) fleet.deliver(host, { ...capacity, hypervisorUp: true });
  fleet.advanceUntil(() => names(20).every((g) => fleet.running(g).length === 1), 30_000);
  fleet.powerOff("h3");
  fleet.advance(60_000);
  expect(["h1", "h2"].map((host) => fleet.machine(host).domains.size)).toEqual([8, 8]);
});

test("an overcommitted host restarts its own guests after a power cut, but takes no new ones", () => {
  const guests = names(10).map((g) => promised(g, { memoryKib: 1_000 }));
  const fleet = new SmallFleet({ hosts: ["h1"], guests });
  const runAll = () => names(10).every((g) => fleet.running(g).length === 1);
  fleet.advanceUntil(runAll, 10_000);
  fleet.powerOff("h1");
  fleet.powerOn("h1");
  const capacity = { kind: "capacity", weight: 1, memoryFreeKib: 1_000_000, memoryForGuestsKib: 8_500 } as const;
  fleet.deliver("h1", { ...capacity, hypervisorUp: true });
  fleet.advanceUntil(runAll, 30_000);
  fleet.setPolicy([...guests, promised("more", { memoryKib: 1_000 })]);
  fleet.advance(20_000);
  expect(fleet.running("more")).toEqual([]);
});

test("guests that are already running are not moved, and count as their host's load", () => {
  const guests = names(20).map((g) => promised(g));
  const fleet = new SmallFleet({ hosts: five, off: five, guests });
  for (const g of names(4)) fleet.place("h1", g, "running");
  const place = fleet.machine("h1").domains;
  for (const host of five) {
    const kept = new Map(place);
    fleet.powerOn(host);
    if (host === "h1") fleet.machine("h1").domains = kept;
  }
  fleet.advanceUntil(() => names(20).every((g) => fleet.running(g).length === 1), 20_000);
  for (const g of names(4)) expect(fleet.running(g)).toEqual(["h1"]);
  expect(loads(fleet)).toEqual([4, 4, 4, 4, 4]);
});
