import { expect, test } from "vitest";
import type { RecordExtension } from "../../src/record-extension.ts";
import { movedDisks } from "../../src/start/moved-disks.ts";
import { disk } from "./fixtures.ts";
import { definition, missing, onDisk, present, silent, startingHost } from "./starting-host.ts";

const on = (place: string, extension: RecordExtension = {}) => onDisk({ disks: [disk(place)], extension });
const moved = { movedDisks: { "/old": "/new" } };

test.each<[string, ReturnType<typeof on>, string, string, boolean, object]>([
  ["a move by policy", on("/old"), "/new", "/new", true, { "/old": "/new" }],
  ["a block copy", on("/old"), "/new", "/old", false, {}],
  ["a return that the home records", on("/new", moved), "/old", "/old", false, { "/old": "/new", "/new": "/old" }],
  ["a run on the original", on("/new", moved), "/old", "/old", true, { "/new": "/old" }],
  ["a return from a copy that never ran", on("/new", { ...moved, unopened: ["/new"] }), "/old", "/old", false, {}],
])("the record notes which disks policy has moved: %s", (_, held, place, stated, isNewRun, expected) => {
  expect(movedDisks(held, [disk(place)], definition(stated), isNewRun)).toEqual(expected);
});

test.each<[string, ReturnType<typeof on>, number, string[], boolean]>([
  ["the original", on("/new", moved), 1, ["/old"], true],
  ["the original, which its home has recorded", on("/old", { ...moved, unopened: ["/old"] }), 1, ["/old"], true],
  ["the original of two moves", on("/new", { movedDisks: { "/old": "/gone", "/gone": "/new" } }), 1, ["/old"], true],
  ["the copy, copied back", on("/new", moved), 2, ["/old"], false],
  ["the original beside the copy", on("/new", moved), 1, ["/new", "/old"], false],
  ["the original of a copy that never ran", on("/new", { ...moved, unopened: ["/new"] }), 1, ["/old"], false],
])("a start is refused or not on %s", (_, record, originalMs, places, isRefused) => {
  const { world, check, finish } = startingHost(record);
  const file = (modifiedMs: number) => ({ ...present("a"), stamp: { bytes: 1, modifiedMs } });
  world.files.set("/old", file(originalMs)).set("/new", file(2));
  const { obstacle } = finish(check.checkChain("db1", definition(...places)));
  expect(obstacle).toEqual(isRefused ? expect.stringContaining("has moved it to /new, which was written") : undefined);
});

test.each([
  ["does not respond", silent, true],
  ["is missing from an empty mount point", { ...missing, mount: "/" }, true],
  ["was deleted", { ...missing, mount: "/nas" }, false],
])("a start on the original is refused or not if the copy %s", (_, copy, isRefused) => {
  const { world, check, finish } = startingHost(on("/new", { ...moved, mounts: { "/new": "/nas" } }));
  world.files.set("/old", { ...present("a"), stamp: { bytes: 1, modifiedMs: 1 } }).set("/new", copy);
  const { obstacle } = finish(check.checkChain("db1", definition("/old")));
  expect(obstacle).toEqual(isRefused ? expect.stringContaining("/old may be outdated") : undefined);
});

test.each<[string, number, string | undefined, string | undefined]>([
  ["a copy of it", 1, "new", undefined],
  ["only touched", 1, "old", "differs from /new"],
  ["only touched, and the copy has grown", 2, "new", "differs from /new"],
  ["not hashed yet", 1, undefined, "still being compared"],
])("an original with a later time than its copy is judged by its content: %s", (_, bytes, digest, why) => {
  const { world, check, finish } = startingHost(on("/new", moved));
  world.files.set("/old", { ...present("a"), stamp: { bytes: 1, modifiedMs: 3 } });
  world.files.set("/new", { ...present("a"), stamp: { bytes, modifiedMs: 2 } });
  world.digests.set("/new", "new");
  if (digest !== undefined) world.digests.set("/old", digest);
  const expected = why && expect.stringContaining(why);
  expect(finish(check.checkChain("db1", definition("/old"))).obstacle).toEqual(expected);
  expect(finish(check.commandObstacle("db1", definition("/old"), "change"))).toEqual(expected);
});
