import { expect, test } from "vitest";
import { mapperPathOf, volumeNameOf } from "../src/lvm/volume-path.ts";

test.each([
  ["/dev/vg/db", "vg", "db"],
  ["/dev/my-vg/db-1.raw", "my-vg", "db-1.raw"],
  ["/dev/mapper/vg-db", "vg", "db"],
  ["/dev/mapper/my--vg-db----1", "my-vg", "db--1"],
  ["/dev/mapper/vg---db", "vg-", "db"],
  ["/dev/disk/by-id/dm-name-my--vg-db", "my-vg", "db"],
])("parses %s as volume %s/%s", (path, group, name) => {
  expect(volumeNameOf(path)).toEqual({ group, name });
  expect(volumeNameOf(mapperPathOf({ group, name }))).toEqual({ group, name });
});

test.each([
  "/dev/sda",
  "/dev/shm/db",
  "/dev/mapper/mpatha",
  "/dev/mapper/vg-db-real",
  "/dev/zvol/tank/db",
  "/srv/vg/db",
])("does not parse %s as a volume", (path) => expect(volumeNameOf(path)).toBeUndefined());
