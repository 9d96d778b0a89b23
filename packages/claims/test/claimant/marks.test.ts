import { describe, expect, test } from "vitest";
import type { Rules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];
const on = (host: string, change: object = {}) => ({ placementKey: host, ...change });

/** What one host sees of guests that may each run on one host only. */
function seen(host: string, guests: readonly (readonly [string, string, object])[]) {
  return guests.map(([name, where, change]) =>
    promised(name, { ...on(where), classMatch: where === host, eligible: where === host, ...change }),
  );
}

function fleetOf(guests: readonly (readonly [string, string, object])[], rules: Partial<Rules> = {}): SmallFleet {
  const fleet = new SmallFleet({ hosts, rules });
  for (const host of hosts) fleet.setPolicy(seen(host, guests), host);
  return fleet;
}

const all = (fleet: SmallFleet, ...guests: string[]) => guests.flatMap((guest) => fleet.running(guest));

describe("two guests with one identity", () => {
  test.each([
    ["one UUID", { uuid: "u" }, { uuid: "u" }],
    ["one disk", { disks: ["d", "a"] }, { disks: ["b", "d"] }],
  ])("never run at once where they have %s, and the second says why it waits", (_, first, second) => {
    const fleet = fleetOf([
      ["g1", "h1", first],
      ["g2", "h2", second],
    ]);
    let most = 0;
    fleet.pass(20_000, () => {
      most = Math.max(most, all(fleet, "g1", "g2").length);
    });
    expect(most).toBe(1);
    const waits = fleet.running("g1").length === 0 ? "h1" : "h2";
    expect(fleet.machine(waits).notes.filter(({ code }) => code === "IDENTITY_TAKEN")).toHaveLength(1);
  });

  test("run one after the other: the second starts once the first is to be down", () => {
    const [g1, g2] = [
      ["g1", "h1", { uuid: "u" }],
      ["g2", "h2", { uuid: "u" }],
    ] as const;
    const fleet = fleetOf([g1]);
    fleet.pass(5_000);
    for (const host of hosts) fleet.setPolicy(seen(host, [g1, g2]), host);
    fleet.pass(10_000);
    expect(all(fleet, "g1", "g2")).toEqual(["h1"]);
    for (const host of hosts) fleet.setPolicy(seen(host, [["g1", "h1", { uuid: "u", wanted: "down" }], g2]), host);
    fleet.passUntil(() => fleet.running("g2").length === 1, 20_000);
    expect(fleet.running("g1")).toEqual([]);
  });
});

test("a guest that gets another name runs on under the old one, and starts under the new one when it has stopped", () => {
  const fleet = fleetOf([["old", "h1", { uuid: "u" }]]);
  fleet.pass(5_000);
  for (const host of hosts) fleet.setPolicy(seen(host, [["new", "h2", { uuid: "u" }]]), host);
  fleet.pass(20_000);
  expect([fleet.running("old"), fleet.running("new")]).toEqual([["h1"], []]);
  fleet.machine("h1").domains.delete("old");
  fleet.look("h1");
  fleet.passUntil(() => fleet.running("new").length === 1, 20_000);
});

test("a guest under a new name takes UUID and disk together from the one that was given up", () => {
  const identity = { uuid: "u", disks: ["d", "e"] };
  const fleet = fleetOf([["old", "h1", identity]]);
  fleet.pass(5_000);
  for (const host of hosts) fleet.setPolicy(seen(host, [["old", "h1", { ...identity, wanted: "down" }]]), host);
  fleet.passUntil(() => fleet.running("old").length === 0, 20_000);
  for (const host of hosts) fleet.setPolicy(seen(host, [["new", "h2", identity]]), host);
  fleet.passUntil(() => fleet.running("new").length === 1, 20_000);
});

test("a guest under a new name starts elsewhere when the host of the old one is gone for good", () => {
  const fleet = fleetOf([["old", "h1", { uuid: "u" }]]);
  fleet.pass(5_000);
  for (const host of hosts) fleet.setPolicy(seen(host, [["new", "h2", { uuid: "u" }]]), host);
  fleet.pass(3_000);
  fleet.powerOff("h1");
  fleet.passUntil(() => fleet.running("new").length === 1, 30_000);
});

test("an owner keeps its guest where another one has its disk already, and is told", () => {
  const fleet = fleetOf([
    ["g1", "h1", { disks: ["a"] }],
    ["g2", "h2", { disks: ["b"] }],
  ]);
  fleet.pass(5_000);
  const later = [
    ["g1", "h1", { disks: ["a"] }],
    ["g2", "h2", { disks: ["a"] }],
  ] as const;
  for (const host of hosts) fleet.setPolicy(seen(host, later), host);
  fleet.pass(70_000);
  expect(all(fleet, "g1", "g2")).toEqual(["h1", "h2"]);
  expect(fleet.machine("h2").notes.some(({ code }) => code === "IDENTITY_TAKEN")).toBe(true);
});

describe("two guests with one UUID and one disk run at once", () => {
  const isUuid = (mark: string) => mark.startsWith("uuid/");
  test.each<[string, Partial<Rules>, object, object]>([
    ["where a claim takes no UUID", { takesMark: (mark) => !isUuid(mark) }, { uuid: "u" }, { uuid: "u" }],
    ["where a claim takes no disk", { takesMark: isUuid }, { disks: ["d"] }, { disks: ["d"] }],
    ["where what a running guest holds counts as free", { isMarkFree: () => true }, { uuid: "u" }, { uuid: "u" }],
  ])("%s", (_, rules, first, second) => {
    const fleet = fleetOf(
      [
        ["g1", "h1", first],
        ["g2", "h2", second],
      ],
      rules,
    );
    fleet.passUntil(() => all(fleet, "g1", "g2").length === 2, 20_000);
  });
});
