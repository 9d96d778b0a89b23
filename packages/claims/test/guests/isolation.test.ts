import { expect, test } from "vitest";
import type { OnIsolated } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

/** With two hosts and no witness, the partitioned owner has no quorum and no other host can take the guest. */
function partitioned(onIsolated: OnIsolated, mode: "quorum" | "gossip" = "quorum"): SmallFleet {
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"], guests: [promised("g", { onIsolated, mode })] });
  fleet.machine("h1").policy = [];
  fleet.setPolicy([], "h1");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(1_000);
  fleet.machine("h2").isPartitioned = true;
  fleet.advance(5_000);
  return fleet;
}

test("on_isolated pause: suspended when the lease ends, resumed when it is back", () => {
  const fleet = partitioned({ kind: "pause" });
  expect(fleet.state("h2", "g")).toBe("paused");
  fleet.advance(30_000);
  expect(fleet.state("h2", "g")).toBe("paused");
  fleet.machine("h2").isPartitioned = false;
  fleet.advanceUntil(() => fleet.running("g").length === 1, 3_000);
  expect(fleet.machine("h2").actions.filter((a) => a === "start-paused g")).toHaveLength(1);
});

test("on_isolated down: off when the lease ends, started again when it is back", () => {
  const fleet = partitioned({ kind: "down" });
  expect(fleet.state("h2", "g")).toBe("off");
  fleet.machine("h2").isPartitioned = false;
  fleet.advanceUntil(() => fleet.running("g").length === 1, 3_000);
});

test("on_isolated down: the agent only suspends the guest until the dead-man has had its time", () => {
  const guests = [promised("g", { onIsolated: { kind: "down" } })];
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"], guests });
  fleet.setPolicy([], "h1");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.machine("h2").deadMan = undefined;
  fleet.machine("h2").isPartitioned = true;
  fleet.advanceUntil(() => fleet.state("h2", "g") === "paused", 4_500);
  fleet.advance(800);
  expect(fleet.state("h2", "g")).toBe("paused");
  fleet.advanceUntil(() => fleet.state("h2", "g") === "off", 400);
});

test("on_isolated pause_then_down: paused first, off after the delay", () => {
  const fleet = partitioned({ kind: "pause-then-down", afterMs: 10_000 });
  expect(fleet.state("h2", "g")).toBe("paused");
  fleet.advance(12_000);
  expect(fleet.state("h2", "g")).toBe("off");
});

test("on_isolated run, in gossip mode: the guest keeps running", () => {
  const fleet = partitioned({ kind: "run" }, "gossip");
  fleet.advance(30_000);
  expect(fleet.state("h2", "g")).toBe("running");
  expect(fleet.machine("h2").feed?.guests).toEqual([]);
});

test("the agent suspends at the end of its lease even when the dead-man is stopped", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"], guests: [promised("g")] });
  fleet.setPolicy([], "h1");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.machine("h2").deadMan = undefined;
  fleet.machine("h2").isPartitioned = true;
  fleet.advanceUntil(() => fleet.state("h2", "g") === "paused", 4_500);
});

test("guests resume immediately after one lost lease, but wait for another renewal after two losses within 30 s", () => {
  const fleet = partitioned({ kind: "pause" });
  const backAfterLease = () => {
    fleet.machine("h2").isPartitioned = false;
    fleet.advanceUntil(() => (fleet.view("h2")?.leaseRemainingMs ?? 0) > 0, 3_000);
    return fleet.advanceUntil(() => fleet.running("g").length === 1, 3_000);
  };
  expect(backAfterLease()).toBeLessThan(100);
  fleet.machine("h2").isPartitioned = true;
  fleet.advance(6_000);
  expect(fleet.state("h2", "g")).toBe("paused");
  const waitedMs = backAfterLease();
  expect(waitedMs).toBeGreaterThan(900);
  expect(waitedMs).toBeLessThan(1_700);
  fleet.advance(40_000);
  fleet.machine("h2").isPartitioned = true;
  fleet.advance(6_000);
  expect(backAfterLease()).toBeLessThan(100);
});

test("gossip mode: each side of a partition runs a copy, and only the longest running one remains after it heals", () => {
  const guests = [promised("g", { mode: "gossip", onIsolated: { kind: "run" } })];
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  const first = fleet.running("g")[0] ?? "";
  fleet.advance(3_000);
  fleet.machine(first).isPartitioned = true;
  fleet.advanceUntil(() => fleet.running("g").length === 2, 15_000);
  fleet.machine(first).isPartitioned = false;
  for (const h of ["h1", "h2", "h3"])
    if (h !== first) {
      fleet.deliver(first, { kind: "peer-connected", host: h });
      fleet.deliver(h, { kind: "peer-connected", host: first });
    }
  fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000);
  fleet.advance(10_000);
  expect(fleet.running("g")).toEqual([first]);
});

test("gossip mode: a guest runs without any majority of voters", () => {
  const guests = [promised("g", { mode: "gossip", onIsolated: { kind: "run" } })];
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests, off: ["h2", "h3"] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  expect(fleet.view("h1")?.leaseRemainingMs).toBe(0);
});
