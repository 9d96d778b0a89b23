import { expect, it } from "vitest";
import { isSameValue } from "../src/same-value.ts";
import {
  all,
  attempt,
  call,
  immediately,
  type Outcome,
  run,
  sleep,
  type Task,
  TaskQueues,
  within,
} from "../src/task.ts";
import { virtualTime } from "./start/virtual-time.ts";

const error = new Error("failed");

function timed() {
  const time = virtualTime();
  const ended: string[] = [];
  function* work(name: string, ms: number, fails = false): Task<string> {
    yield* sleep(time.timers, ms);
    ended.push(`${name} at ${time.timers.nowMs()}`);
    if (fails) throw error;
    return name;
  }
  return { ...time, ended, work };
}

it("runs any number of immediate responses without waiting, and reports the result once", () => {
  function* count(): Task<number> {
    let sum = 0;
    for (let step = 0; step < 50_000; step += 1) sum += yield* immediately(() => 1);
    return sum;
  }
  const outcomes: Outcome<number>[] = [];
  run(count(), (outcome) => outcomes.push(outcome));
  expect(outcomes).toEqual([{ ok: true, value: 50_000 }]);
});

it("passes a port's failure to the task, whether it is thrown or reported", () => {
  const { finish } = timed();
  const thrown = call(() => {
    throw error;
  });
  const reported = call((done) => done({ ok: false, error }));
  expect([thrown, reported].map((task) => finish(attempt(task)))).toEqual(Array(2).fill({ ok: false, error }));
});

it("throws a failure that nobody waits for", () => {
  expect(() => run(call((done) => done({ ok: false, error })))).toThrow(error);
});

it("runs tasks concurrently, and waits for all of them even if one fails", () => {
  const { finish, work, ended } = timed();
  expect([finish(all([])), finish(all([work("a", 20), work("b", 10)]))]).toEqual([[], ["a", "b"]]);
  expect(() => finish(all([work("c", 10, true), work("d", 30)]))).toThrow(error);
  expect(ended).toEqual(["b at 10", "a at 20", "c at 30", "d at 50"]);
});

it.each([
  [10, false, 10],
  [10, true, 10],
  [90, false, 50],
])("waits for a task of %i ms (failing: %s) for %i ms, given a limit of 50", (ms, fails, waitedMs) => {
  const { timers, advance, work, ended } = timed();
  const times: number[] = [];
  run(within(timers, 50, work("a", ms, fails)), () => times.push(timers.nowMs()));
  advance(100);
  expect([times, ended]).toEqual([[waitedMs], [`a at ${ms}`]]);
});

it("queues the tasks of one key, also behind a failure, and lets other keys pass", () => {
  const { advance, work, ended } = timed();
  const queues = new TaskQueues<string>();
  for (const [key, task] of [
    ["x", work("a", 10, true)],
    ["x", work("b", 10)],
    ["y", work("c", 5)],
    ["x", work("d", 1)],
  ] as const)
    run(attempt(queues.inTurn(key, task)));
  advance(20);
  expect([queues.has("x"), queues.has("y")]).toEqual([true, false]);
  advance(1);
  expect([ended, queues.has("x")]).toEqual([["c at 5", "a at 10", "b at 20", "d at 21"], false]);
});

it.each([
  [{ a: 1, b: [2, { c: "" }] }, { b: [2, { c: "" }], a: 1 }, true],
  [{ a: 1 }, { a: 1, b: 2 }, false],
  [{ a: [1, 2] }, { a: [2, 1] }, false],
  [{ a: null }, { a: {} }, false],
  [undefined, {}, false],
])("compares %j with %j by value", (one, other, isSame) => {
  expect([isSameValue(one, other), isSameValue(other, one)]).toEqual([isSame, isSame]);
});
