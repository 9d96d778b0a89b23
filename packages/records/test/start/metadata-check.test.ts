import { expect, test } from "vitest";
import { definition, onDisk, startingHost } from "./starting-host.ts";

function onPool(host: string, isLoaded = true) {
  const starting = startingHost(onDisk({ host }));
  for (const path of ["/vm/db", "/vm/new"]) starting.world.metadata.set(path, { unit: "vg/pool", isLoaded });
  return {
    ...starting,
    forecast: (guest = "db1") => starting.finish(starting.check.dataObstacles([guest])).get(guest)?.why,
  };
}

test("a guest stays off a pool that was active while another host wrote, even with disposable data", () => {
  const { start, forecast, world, seen, check } = onPool("h1");
  world.isDisposable = true;
  expect(forecast()).toContain("vg/pool may have been active on h2 while h1 wrote");
  expect(start).toThrow("berth accept-data db1");
  expect(seen.acquired).toEqual([]);
  check.accept("db1", "ops", false);
  expect(start).not.toThrow();
});

test.each([
  ["h2", true],
  ["h1", false],
])("a guest that last ran on %s starts on h2 (metadata loaded: %s)", (host, isLoaded) => {
  const { start, forecast } = onPool(host, isLoaded);
  expect(forecast()).toBeUndefined();
  expect(start).not.toThrow();
});

test.each([
  ["h1", true],
  ["h2", false],
])("a new guest in a pool that %s writes is barred on h2: %s", (host, isBarred) => {
  const { world, forecast } = onPool(host);
  world.stated = definition("/vm/new");
  expect(forecast("new") !== undefined).toBe(isBarred);
});
