import { expect, test } from "vitest";
import type { FoundDisk } from "../../src/disks.ts";
import { outlivedDisks } from "../../src/start/outlived-disks.ts";
import { immediately } from "../../src/task.ts";
import { definition, missing, onDisk, present, startingHost } from "./starting-host.ts";

const file = (modifiedMs: number, bytes = 1): FoundDisk => ({ ...present("a"), stamp: { bytes, modifiedMs } });
const retired = [{ path: "/vm/db", modifiedMs: 5, bytes: 1 }];
const deleted = onDisk({ disks: [], extension: { off: "deleted", deletedEpoch: 3, retired } });

test("the record of a deletion notes when each former disk was last written", () => {
  const disks = ["/vm/db", "/vm/gone", "rbd://mon/vms/db"].map((source) => `<berth-left:disk source="${source}"/>`);
  const xml = `<domain><metadata><berth-left:disks>${disks.join("")}</berth-left:disks></metadata></domain>`;
  const inspectDisks = (sources: readonly { place: string }[]) =>
    immediately(() => sources.map(({ place }) => (place === "/vm/gone" ? missing : file(5))));
  const backingChain = (path: string) => immediately(() => (path === "/vm/gone" ? undefined : ["/vm/base"]));
  expect(startingHost().finish(outlivedDisks({ inspectDisks, backingChain }, onDisk({ xml })))).toEqual([
    { path: "/vm/db", modifiedMs: 5, bytes: 1 },
    { path: "/vm/base", modifiedMs: 5, bytes: 1 },
    { path: "/vm/gone", modifiedMs: 0, bytes: 0 },
    { path: "vms/db", modifiedMs: 0, bytes: 0 },
  ]);
});

test.each([
  ["the file that was kept", deleted, file(5), true],
  ["a volume that was kept", deleted, present("a"), true],
  ["a copy of that file", deleted, file(6), true],
  ["a file with its time", deleted, file(5, 2), true],
  ["a new file at its path", deleted, file(6, 2), false],
  ["a file that is still to be created", deleted, missing, false],
  ["a disk that the guest has run on since", onDisk({ extension: { deletedEpoch: 3, retired } }), file(5), false],
  [
    "a kept file that its home has recorded",
    onDisk({ extension: { deletedEpoch: 3, retired, unopened: ["/vm/db"] } }),
    file(5),
    true,
  ],
  ["an overlay of a guest that was never deleted", onDisk({ disks: [], extension: { retired } }), file(5), false],
  [
    "a disk that nothing has left",
    onDisk({ disks: [], extension: { off: "deleted", deletedEpoch: 3 } }),
    file(5),
    false,
  ],
])("a start after a deletion is refused or not on %s", (_, record, here, isRefused) => {
  const { world, check, finish } = startingHost(record);
  world.files.set("/vm/other", file(5)).set("/vm/db", here);
  const { obstacle } = finish(check.checkChain("db1", definition("/vm/other", "/vm/db")));
  expect(obstacle).toEqual(isRefused ? expect.stringContaining("its disk /vm/db is outdated") : undefined);
  if (isRefused) expect(finish(check.commandObstacle("db1", definition("/vm/db"), "copy"))).toBe(obstacle);
});
