import { describe, expect, test } from "vitest";
import type { Rules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];
const on = (host: string, change: object = {}) => ({ placementKey: host, ...change });

/** Returns one host's promises for guests that may each run on only one host. */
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

describe("two guests that share a UUID or disk", () => {
  test.each([
    ["one UUID", { uuid: "u" }, { uuid: "u" }],
    ["one disk", { disks: ["d", "a"] }, { disks: ["b", "d"] }],
  ])("never run at the same time if they share %s, and the second logs why it waits", (_, first, second) => {
    const fleet = fleetOf([
      ["g1", "h1", first],
      ["g2", "h2", second],
    ]);
    let maxCopies = 0;
    fleet.advance(20_000, () => {
      maxCopies = Math.max(maxCopies, all(fleet, "g1", "g2").length);
    });
    expect(maxCopies).toBe(1);
    const waits = fleet.running("g1").length === 0 ? "h1" : "h2";
    expect(fleet.machine(waits).notes.filter(({ code }) => code === "IDENTITY_TAKEN")).toHaveLength(1);
  });

  test("run in sequence: the second starts once policy stops the first", () => {
    const [g1, g2] = [
      ["g1", "h1", { uuid: "u" }],
      ["g2", "h2", { uuid: "u" }],
    ] as const;
    const fleet = fleetOf([g1]);
    fleet.advance(5_000);
    for (const host of hosts) fleet.setPolicy(seen(host, [g1, g2]), host);
    fleet.advance(10_000);
    expect(all(fleet, "g1", "g2")).toEqual(["h1"]);
    for (const host of hosts) fleet.setPolicy(seen(host, [["g1", "h1", { uuid: "u", wanted: "down" }], g2]), host);
    fleet.advanceUntil(() => fleet.running("g2").length === 1, 20_000);
    expect(fleet.running("g1")).toEqual([]);
  });
});

test("a renamed guest keeps running under its old name, and starts under the new name once it has stopped", () => {
  const fleet = fleetOf([["old", "h1", { uuid: "u" }]]);
  fleet.advance(5_000);
  for (const host of hosts) fleet.setPolicy(seen(host, [["new", "h2", { uuid: "u" }]]), host);
  fleet.advance(20_000);
  expect([fleet.running("old"), fleet.running("new")]).toEqual([["h1"], []]);
  fleet.machine("h1").domains.delete("old");
  fleet.observe("h1");
  fleet.advanceUntil(() => fleet.running("new").length === 1, 20_000);
});

test("a renamed guest takes over the UUID and the disks together once the old name is released", () => {
  const identity = { uuid: "u", disks: ["d", "e"] };
  const fleet = fleetOf([["old", "h1", identity]]);
  fleet.advance(5_000);
  for (const host of hosts) fleet.setPolicy(seen(host, [["old", "h1", { ...identity, wanted: "down" }]]), host);
  fleet.advanceUntil(() => fleet.running("old").length === 0, 20_000);
  for (const host of hosts) fleet.setPolicy(seen(host, [["new", "h2", identity]]), host);
  fleet.advanceUntil(() => fleet.running("new").length === 1, 20_000);
});

test("a renamed guest starts on another host when the host of its old name has failed", () => {
  const fleet = fleetOf([["old", "h1", { uuid: "u" }]]);
  fleet.advance(5_000);
  for (const host of hosts) fleet.setPolicy(seen(host, [["new", "h2", { uuid: "u" }]]), host);
  fleet.advance(3_000);
  fleet.powerOff("h1");
  fleet.advanceUntil(() => fleet.running("new").length === 1, 30_000);
});

test("an owner keeps its guest if another guest already holds its disk, and logs the conflict", () => {
  const fleet = fleetOf([
    ["g1", "h1", { disks: ["a"] }],
    ["g2", "h2", { disks: ["b"] }],
  ]);
  fleet.advance(5_000);
  const later = [
    ["g1", "h1", { disks: ["a"] }],
    ["g2", "h2", { disks: ["a"] }],
  ] as const;
  for (const host of hosts) fleet.setPolicy(seen(host, later), host);
  fleet.advance(70_000);
  expect(all(fleet, "g1", "g2")).toEqual(["h1", "h2"]);
  expect(fleet.machine("h2").notes.some(({ code }) => code === "IDENTITY_TAKEN")).toBe(true);
});

describe("two guests that share a UUID or disk run at the same time under a weakened rule", () => {
  const isUuid = (resource: string) => resource.startsWith("uuid/");
  test.each<[string, Partial<Rules>, object, object]>([
    ["if a claim does not take the UUID", { takesMark: (resource) => !isUuid(resource) }, { uuid: "u" }, { uuid: "u" }],
    ["if a claim does not take the disks", { takesMark: isUuid }, { disks: ["d"] }, { disks: ["d"] }],
    ["if the resources of a running guest count as free", { isMarkFree: () => true }, { uuid: "u" }, { uuid: "u" }],
  ])("%s", (_, rules, first, second) => {
    const fleet = fleetOf(
      [
        ["g1", "h1", first],
        ["g2", "h2", second],
      ],
      rules,
    );
    fleet.advanceUntil(() => all(fleet, "g1", "g2").length === 2, 20_000);
  });
});
