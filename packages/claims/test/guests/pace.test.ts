import { expect, test } from "vitest";
import type { Action } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const names = (count: number) => Array.from({ length: count }, (_, i) => `vm${i}`);

function pending(fleet: SmallFleet, host: string): number {
  const { actions, domains } = fleet.machine(host);
  return actions.filter((action) => action.startsWith("start-paused")).length - domains.size;
}

test("three hundred guests are claimed at once, and started 96 at a time at most", () => {
  const guests = names(300).map((g) => promised(g));
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], guests });
  let maxPending = 0;
  const watch = () => {
    maxPending = Math.max(maxPending, pending(fleet, "h1"));
  };
  fleet.advance(4_200, watch);
  expect(fleet.view("h1")?.guests.filter(({ owned }) => owned)).toHaveLength(300);
  fleet.advance(4_800, watch);
  expect(names(300).every((g) => fleet.running(g).length === 1)).toBe(true);
  expect(maxPending).toBeGreaterThan(50);
  expect(maxPending).toBeLessThanOrEqual(96);
});

test("guests whose start fails do not keep the others from being claimed", () => {
  const guests = names(150).map((g) => promised(g));
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], guests });
  fleet.machine("h1").failing.add("start-paused" satisfies Action["kind"]);
  fleet.advance(10_000);
  fleet.machine("h1").failing.clear();
  fleet.advanceUntil(() => names(150).every((g) => fleet.running(g).length === 1), 40_000);
});

test("a host with 200 guests sends no further FENCE for a host that died a minute ago", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: names(200).map((g) => promised(g)) });
  fleet.advanceUntil(() => names(200).every((g) => fleet.running(g).length === 1), 10_000);
  fleet.advance(10_000);
  fleet.powerOff("h3");
  fleet.advance(60_000);
  // A host that re-evaluated every guest would refresh claims early, or keep fencing the dead host.
  fleet.messages = [];
  fleet.advance(30_000);
  const kinds = new Set(fleet.messages.filter((m) => m.from === "h1").map((m) => m.message.kind));
  expect(kinds.has("fence")).toBe(false);
  expect(names(200).every((g) => fleet.running(g).length === 1)).toBe(true);
});

test("applies the voters' replies before it evaluates guests, so that a newly claimed guest is not claimed again", () => {
  const guests = names(90);
  const fleet = new SmallFleet({
    hosts: ["h1"],
    witnesses: ["w1"],
    voters: ["w1"],
    guests: guests.map((g) => promised(g)),
  });
  // The host stalls while the voter's reply is in flight, so many guests are due for evaluation when it arrives.
  let hasStalled = false;
  fleet.advance(20_000, () => {
    if (hasStalled || fleet.messages.at(-1)?.message.kind !== "accept-reply") return;
    hasStalled = true;
    fleet.nowMs += 1_000;
  });
  expect(hasStalled).toBe(true);
  expect(guests.every((g) => fleet.running(g).length === 1)).toBe(true);
  const claims = [...fleet.machine("h1").store.values()].filter((record) => record.kind === "owned");
  expect(claims.map(({ value }) => value?.epoch)).toEqual(guests.map(() => 1));
});
