import { expect, test } from "vitest";
import { detachedDisks } from "../src/detached-disks.ts";
import { sourceAt } from "../src/disks.ts";
import type { StateRecord } from "../src/state-record.ts";

const disks = ["/vm/root", "/vm/data", "/vm/logs"].map((path) => ({ source: sourceAt(path) }));
const record = { disks, extension: { detached: ["/vm/logs"] } } as unknown as StateRecord;
const promise = (...places: string[]) => ({ now: { places }, before: undefined, planned: places });

test.each([
  ["a disk that the promise has lost is detached", promise("/vm/root", "/vm/logs"), ["/vm/data"]],
  ["a disk that was attached again is not detached", promise("/vm/root", "/vm/data", "/vm/logs"), []],
  ["the recorded result outlasts the promise", undefined, ["/vm/logs"]],
  ["a promise without disks detaches none", { ...promise(), planned: ["/vm/root"] }, ["/vm/logs"]],
  ["the promise of another guest of the name detaches none", promise("/vm/other"), ["/vm/logs"]],
])("%s", (_, promised, expected) => {
  expect(detachedDisks({ promisedDisks: () => promised }, record)).toEqual(expected);
});
