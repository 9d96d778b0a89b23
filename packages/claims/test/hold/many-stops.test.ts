import { expect, onTestFinished, test, vi } from "vitest";
import { WorkQueue } from "../../src/guests/work-queue.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

function runningFleet(count: number) {
  const names = Array.from({ length: count }, (_, index) => `g${index}`);
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: names.map((name) => promised(name)) });
  fleet.advanceUntil(() => names.every((name) => fleet.running(name).length === 1), 30_000);
  const stop = (guest: string) =>
    fleet.deliver("h1", { kind: "operator", command: { kind: "stop", guest, by: "ann", stamp: fleet.nowMs } });
  return { fleet, stop };
}

test("the summary has no stop orders, and that of one guest can be read without the others", () => {
  const { fleet, stop } = runningFleet(4);
  const { agent } = fleet.machine("h1");
  for (const guest of ["g0", "g1"]) stop(guest);
  fleet.advance(1_000);
  stop("g2");
  const stopsOf = (guest: string) => agent?.stops(fleet.now(), guest).stops;
  expect(stopsOf("g0")).toMatchObject([{ guest: "g0", isConfirmed: true }]);
  expect(stopsOf("g2")).toMatchObject([{ guest: "g2", isConfirmed: false }]);
  expect(stopsOf("g3")).toEqual([]);
  expect(fleet.view("h1")?.stops).toHaveLength(3);
  expect(agent?.summary(fleet.now())).not.toHaveProperty("stops");
});

test("a stop does not evaluate the other guests", () => {
  const { fleet, stop } = runningFleet(30);
  stop("g0");
  fleet.advance(5_000);
  const evaluate = vi.spyOn(WorkQueue.prototype, "evaluate");
  onTestFinished(() => evaluate.mockRestore());
  stop("g1");
  fleet.advance(100);
  expect(fleet.view("h3")?.stops).toHaveLength(2);
  // The periodic sweep evaluates a few of them meanwhile.
  expect(new Set(evaluate.mock.calls.map(([guest]) => guest)).size).toBeLessThan(20);
});
