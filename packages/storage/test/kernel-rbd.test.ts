import { mkdirSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { describeBlockDevice } from "../src/block-device.ts";
import { diskHost, inspectDisks, isSameDisk } from "../src/index.ts";

async function mapped(image: string, place: string) {
  const sysfs = `${testDirectory()}/rbd0`;
  mkdirSync(`${sysfs}/device`, { recursive: true });
  for (const [name, value] of Object.entries({ cluster_fsid: "c1", pool: "vms", name: image, current_snap: "-" }))
    writeFileSync(`${sysfs}/device/${name}`, value);
  const host = { ...diskHost(), blockDevice: () => describeBlockDevice(sysfs) };
  const [disk] = await inspectDisks([{ type: "block", place, servers: [] }], host, "h1");
  return disk ?? expect.fail();
}

it("a kernel RBD device is known by its image, and by its path only to a record of an earlier release", async () => {
  const db = await mapped("db", "/dev/rbd0");
  const others = [
    await mapped("db", "/dev/rbd1"),
    await mapped("web", "/dev/rbd0"),
    { shared: true, ids: ["/dev/rbd0"] },
  ];
  expect(others.map((other) => isSameDisk(db, other))).toEqual([true, false, true]);
});
