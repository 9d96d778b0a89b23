import { expect, test } from "vitest";
import type { Action } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const names = (count: number) => Array.from({ length: count }, (_, i) => `vm${i}`);

/** Counts the starts that were issued and have not ended. */
function pending(fleet: SmallFleet, host: string): number {
  const { acts, domains } = fleet.machine(host);
  return acts.filter((act) => act.startsWith("start-paused")).length - domains.size;
}

test("three hundred guests are claimed at once, and started 96 at a time at most", () => {
  const guests = names(300).map((g) => promised(g));
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], guests });
  let most = 0;
  const watch = () => {
    most = Math.max(most, pending(fleet, "h1"));
  };
  fleet.pass(4_200, watch);
  expect(fleet.view("h1")?.guests.filter(({ owned }) => owned)).toHaveLength(300);
  fleet.pass(4_800, watch);
  expect(names(300).every((g) => fleet.running(g).length === 1)).toBe(true);
  expect(most).toBeGreaterThan(50);
  expect(most).toBeLessThanOrEqual(96);
});

test("guests whose start fails do not keep the others from being claimed", () => {
  const guests = names(150).map((g) => promised(g));
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], guests });
  fleet.machine("h1").failing.add("start-paused" satisfies Action["kind"]);
  fleet.pass(10_000);
  fleet.machine("h1").failing.clear();
  fleet.passUntil(() => names(150).every((g) => fleet.running(g).length === 1), 40_000);
});

test("a host with 200 guests sends no further FENCE for a host that died a minute ago", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: names(200).map((g) => promised(g)) });
  fleet.passUntil(() => names(200).every((g) => fleet.running(g).length === 1), 10_000);
  fleet.pass(10_000);
  fleet.powerOff("h3");
  fleet.pass(60_000);
  // A host that re-evaluated every guest would refresh claims early, or keep fencing the dead host.
  fleet.messages = [];
  fleet.pass(30_000);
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
  let stoodStill = false;
  fleet.pass(20_000, () => {
    if (stoodStill || fleet.messages.at(-1)?.message.kind !== "accept-reply") return;
    stoodStill = true;
    fleet.nowMs += 1_000;
  });
  expect(stoodStill).toBe(true);
  expect(guests.every((g) => fleet.running(g).length === 1)).toBe(true);
  const claims = [...fleet.machine("h1").store.values()].filter((record) => record.kind === "owned");
  expect(claims.map(({ value }) => value?.epoch)).toEqual(guests.map(() => 1));
});
