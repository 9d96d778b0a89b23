import { expect, test } from "vitest";
import { type DiskUse, diskUses } from "../../src/start/disk-uses.ts";
import { definition, missing, onDisk, present, startingHost } from "./starting-host.ts";

type World = ReturnType<typeof startingHost>["world"];

const stopped = () => startingHost(onDisk({ host: "h2", applied: true, extension: { off: "stopped" } }));

test.each<[string, (world: World) => unknown, string, readonly string[]]>([
  ["its own disk", () => {}, "", []],
  [
    "an old copy",
    ({ files }) => files.set("/vm/db", present("old")),
    "is not the disk that it last wrote",
    ["copy", "move", "change", "revert"],
  ],
  ["no disk", ({ files }) => files.set("/vm/db", missing), "is missing", ["copy", "move", "change", "revert"]],
  ["a newer overlay", ({ overlays }) => overlays.set("/vm/db", ["/vm/top"]), "newer overlay", ["move", "change"]],
])("commands on a stopped guest refuse what its start would: %s", (_, change, why, refused) => {
  const { world, check, finish } = stopped();
  change(world);
  const obstacleTo = (use: string) => finish(check.commandObstacle("db1", definition("/vm/db"), use as DiskUse));
  expect(Object.keys(diskUses).filter(obstacleTo)).toEqual(refused);
  for (const use of refused) expect(obstacleTo(use)).toContain(why);
  check.accept("db1", "ann", false);
  expect(Object.keys(diskUses).filter(obstacleTo)).toEqual([]);
});

test("a guest is not offered the overlay that another has left on its disk", () => {
  const { world, check, finish } = stopped();
  world.overlays.set("/vm/db", ["/vm/left"]);
  const overlays = () => finish(check.checkChain("db1", definition("/vm/db"))).overlays;
  expect(overlays()).toEqual([{ target: "vda", path: "/vm/left" }]);
  const extension = { id: "b.1", formerBases: { "/vm/left": ["/vm/db"] } };
  world.records.set("copy", onDisk({ guest: "copy", uuid: "b", xml: definition(), disks: [], extension }));
  expect(overlays()).toEqual([]);
});
