import { expect, test } from "vitest";
import { onDisk, startingHost } from "./starting-host.ts";

test("a new guest starts on a removed guest's disk only if an operator accepts that, even with disposable data", () => {
  const { world, check, seen, start, finish } = startingHost(onDisk({ extension: { off: "removed" } }));
  world.isDisposable = true;
  world.promisedDisks = { now: { places: ["/vm/new"], isBuilt: false }, before: undefined, planned: ["/vm/db"] };
  expect(finish(check.dataObstacles(["db1"])).get("db1")?.why).toContain("an earlier guest of this name");
  expect(start).toThrow("an earlier guest of this name");
  expect(world.defined).toBeUndefined();
  check.accept("db1", "root", false);
  start();
  expect(seen.steps).toContain("start /vm/db");
});
