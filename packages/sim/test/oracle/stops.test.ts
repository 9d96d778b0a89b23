import { expect, test } from "vitest";
import { StopOracle } from "../../src/oracle/stops.ts";
import { parseScenario } from "../../src/scenario/commands.ts";
import { World } from "../../src/world/world.ts";

function setUp() {
  const world = new World(parseScenario("hosts 1\nguest web1").spec);
  const stops = new StopOracle(world);
  const passTo = (atMs: number): void => {
    world.queue.at(atMs, () => {}, undefined);
    world.runUntil(atMs);
  };
  /** Each command takes 100 ms. */
  const command = (atMs: number, forMs: number | undefined, isConfirmed: boolean): void => {
    passTo(atMs);
    const request = stops.asked("web1", forMs);
    passTo(atMs + 100);
    stops.answered(request, isConfirmed);
  };
  return { world, stops, passTo, command };
}

test("a lifted stop may end only the runs that began before the start was confirmed", () => {
  const { stops, command } = setUp();
  command(1_000, undefined, true);
  expect(stops.isStopped("web1")).toBe(true);
  command(2_000, 0, true);
  expect(stops.isStopped("web1")).toBe(false);
  expect([2_050, 2_150].map((beganMs) => stops.mayBeStopped("web1", beganMs))).toEqual([true, false]);
});

test("a refused stop may end no run", () => {
  const { stops } = setUp();
  stops.refused(stops.asked("web1", undefined));
  expect(stops.mayBeStopped("web1", 0)).toBe(false);
});

test("after a start without a confirmation, the guest may run or stay off", () => {
  const { stops, command, passTo } = setUp();
  command(1_000, undefined, true);
  command(2_000, 0, false);
  passTo(3_000);
  expect([stops.isStopped("web1"), stops.mayBeStopped("web1")]).toEqual([false, true]);
});

test("a stop without a confirmation does not outlive the next claim", () => {
  const { stops, command, passTo } = setUp();
  command(1_000, undefined, false);
  passTo(2_000);
  expect([stops.isStopped("web1"), stops.mayBeStopped("web1")]).toEqual([false, true]);
  const ballot = { n: 1, host: "h1", life: 1 };
  stops.chosen("web1", { ballot, value: { owner: "h1", inc: 1, epoch: 2, runId: "run" }, era: 0 }, undefined);
  expect([1_900, 2_100].map((beganMs) => stops.mayBeStopped("web1", beganMs))).toEqual([true, false]);
});

test("a stop with an end replaces an indefinite one", () => {
  const { stops, command, passTo } = setUp();
  command(1_000, undefined, true);
  command(2_000, 10_000, true);
  passTo(9_000);
  expect(stops.isStopped("web1")).toBe(true);
  passTo(15_000);
  expect([stops.isStopped("web1"), stops.mayBeStopped("web1")]).toEqual([false, false]);
});

const claim = { ballot: { n: 1, host: "h1", life: 1 }, value: { owner: "h1", inc: 1, epoch: 1, runId: "" }, era: 0 };

test("a restart under an older claim is a violation once every lease from before the stop has ended", () => {
  const { world, stops, command, passTo } = setUp();
  stops.chosen("web1", claim, undefined);
  command(1_000, undefined, true);
  const { fenceMs } = world.oracle.outages.profile;
  passTo(1_050 + fenceMs);
  stops.starting(world.machineAt(0), "web1", 2_000);
  expect(world.oracle.violations).toEqual([]);
  passTo(1_100 + fenceMs);
  stops.starting(world.machineAt(0), "web1", 2_000);
  expect(world.oracle.violations.map(({ code }) => code)).toEqual(["STOP_IGNORED"]);
});

test("a start is a violation only if it was decided after the stop's confirmation", () => {
  const { world, stops, command } = setUp();
  command(1_000, undefined, true);
  stops.chosen("web1", claim, undefined);
  stops.starting(world.machineAt(0), "web1", 1_050);
  expect(world.oracle.violations).toEqual([]);
  stops.starting(world.machineAt(0), "web1", 1_100);
  expect(world.oracle.violations.map(({ code }) => code)).toEqual(["STOP_IGNORED"]);
});
