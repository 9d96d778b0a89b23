import { expect, test } from "vitest";
import { Batches } from "../../src/process/batches.ts";

test("requests of one key share a batch until it is full", async () => {
  const batches = new Batches<number, readonly number[]>(2);
  const join = (key: string, item: number) => batches.join(key, [item], async (take) => take());
  expect(await Promise.all([join("a", 1), join("b", 2), join("a", 3), join("a", 4)])).toEqual([
    [1, 3],
    [2],
    [1, 3],
    [4],
  ]);
});

test("a request never gets the result of work that began before it", async () => {
  const batches = new Batches<number, string>();
  const [began, ended] = [Promise.withResolvers<unknown>(), Promise.withResolvers<string>()];
  const first = batches.join("a", [1], (take) => {
    began.resolve(take());
    return ended.promise;
  });
  await began.promise;
  const second = batches.join("a", [1], async () => "new");
  ended.resolve("old");
  expect([await first, await second]).toEqual(["old", "new"]);
});

test("a batch that fails before its turn does not fail later requests", async () => {
  const batches = new Batches<number, string>();
  await expect(batches.join("a", [1], () => Promise.reject(new Error("hung")))).rejects.toThrow("hung");
  expect(await batches.join("a", [2], async () => "done")).toBe("done");
});
