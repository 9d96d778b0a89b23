import { expect, test } from "vitest";
import {
  afterSample,
  isExposed,
  isFailing,
  remedyOf,
  type WriteHistory,
  type WriteSample,
} from "../src/fenced-writes.ts";

type Disk = "writes" | "fails" | "idles" | "is stopped" | "fails to flush";
type Period = readonly [seconds: number, disk: Disk, host?: Partial<WriteSample>];

const isolated = { isLeased: false };
const fenced = { inc: 2 };

const remedies = (periods: readonly Period[]) => observe(periods).remedies;

/** Samples a guest every 5 s. The remedies are in the order of their first appearance. */
function observe(periods: readonly Period[]) {
  let history: WriteHistory = { inc: 1, requests: [] };
  let [nowMs, done, failed, failedFlushes] = [0, 0, 0, 0];
  const found = new Set<string>();
  for (const [seconds, disk, host] of [[30, "writes"] as Period, ...periods])
    for (const endMs = nowMs + seconds * 1_000; nowMs < endMs; nowMs += 5_000) {
      if (disk === "writes" || disk === "fails to flush") done += 1;
      if (disk === "fails") failed += 1;
      if (disk === "fails to flush") failedFlushes += 1;
      const counts = [
        { name: "writes", done, failed, isStopped: disk === "is stopped" },
        { name: "flushes", done: 0, failed: failedFlushes, isStopped: false },
      ];
      const sample = { nowMs, inc: 1, isLeased: true, reachesStorage: true, counts, ...host };
      history = afterSample(history, sample);
      const remedy = remedyOf(history, sample);
      if (remedy !== undefined) found.add(remedy);
    }
  return { remedies: [...found], history };
}

test.each<[string, ...Period[]]>([
  ["a fence spares it", [60, "writes", isolated], [300, "writes", fenced]],
  ["it is idle during a fence", [300, "idles", fenced]],
  ["its writes fail without a fence", [300, "fails"]],
  ["a write fails in a partition without a fence", [5, "fails", isolated], [60, "idles", isolated], [300, "idles"]],
  ["its errors preceded the fence", [10, "fails"], [300, "idles", fenced]],
  ["its host regains access", [20, "fails", fenced], [300, "writes", fenced]],
  ["a resume succeeds", [60, "is stopped", fenced], [300, "writes", fenced]],
  ["it wrote well after the fence", [90, "writes", fenced], [300, "fails", fenced]],
  ["it is paused and its storage is down", [300, "is stopped", { ...fenced, reachesStorage: false }]],
])("a guest is left alone if %s", (_, ...periods) => {
  expect(remedies(periods)).toEqual([]);
});

test.each<[string, ...Period[]]>([
  ["its writes keep failing", [40, "fails", fenced]],
  ["it stopped writing at the first error", [5, "fails", isolated], [40, "idles", fenced]],
  ["its first write comes much later", [3_600, "idles", fenced], [40, "fails", fenced]],
  ["the fence takes effect after the host's return", [30, "writes", fenced], [40, "fails", fenced]],
  ["only its flushes fail", [40, "fails to flush", fenced]],
  ["errors keep it paused", [80, "is stopped", fenced]],
])("a guest of a fenced host restarts if %s", (_, ...periods) => {
  expect(remedies(periods)).toEqual(["restart"]);
});

test("a guest whose writes keep failing without a lease is paused, and may recover after its host's return", () => {
  expect(
    remedies([
      [300, "fails", isolated],
      [20, "fails", fenced],
      [60, "writes", fenced],
    ]),
  ).toEqual(["pause"]);
});

test.each<[string, { isExposed: boolean; isFailing: boolean }, ...Period[]]>([
  ["fails without a fence", { isExposed: false, isFailing: false }, [10, "fails"]],
  ["is idle after a fence", { isExposed: true, isFailing: false }, [10, "idles", fenced]],
  ["fails after a fence", { isExposed: true, isFailing: true }, [10, "fails", fenced]],
  ["is paused by an error after a fence", { isExposed: true, isFailing: true }, [10, "is stopped", fenced]],
  ["writes again", { isExposed: true, isFailing: false }, [10, "fails", fenced], [10, "writes", fenced]],
])("a guest that %s has the state %o", (_, expected, ...periods) => {
  const { history } = observe(periods);
  expect({ isExposed: isExposed(history), isFailing: isFailing(history) }).toEqual(expected);
});
