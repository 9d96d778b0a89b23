import { expect, test } from "vitest";
import type { Action } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const names = (count: number) => Array.from({ length: count }, (_, i) => `vm${i}`);

/** Starts that were ordered and have not ended. */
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

test("in quiet times a host with many guests looks at few of them with each answer of a voter", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: names(200).map((g) => promised(g)) });
  fleet.passUntil(() => names(200).every((g) => fleet.running(g).length === 1), 10_000);
  fleet.pass(10_000);
  fleet.powerOff("h3");
  fleet.pass(60_000);
  // A host that looked at each guest anew would repeat claims before their time, or ask about a dead host again and again.
  fleet.messages = [];
  fleet.pass(30_000);
  const kinds = new Set(fleet.messages.filter((m) => m.from === "h1").map((m) => m.message.kind));
  expect(kinds.has("fence")).toBe(false);
  expect(names(200).every((g) => fleet.running(g).length === 1)).toBe(true);
});

test("an answer of the voters counts before the guest is looked at: what was just claimed is not claimed again", () => {
  const guests = names(90);
  const fleet = new SmallFleet({
    hosts: ["h1"],
    witnesses: ["w1"],
    voters: ["w1"],
    guests: guests.map((g) => promised(g)),
  });
  // The host stands still while the voter's answer is on its way: with that answer many guests are due for a look.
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
