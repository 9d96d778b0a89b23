import { mkdirSync, writeFileSync } from "node:fs";
import { diskHost, missingMountAbove } from "@berth/storage";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";

test("a path counts as unmounted if fstab or a mount unit names a point above it that has no mount", () => {
  const etc = testDirectory();
  mkdirSync(`${etc}/systemd/system`, { recursive: true });
  const lines = ["/dev/sda1 / ext4", "proc /proc proc", "# nas:/old /srv/old nfs", "nas:/b /srv/my\\040backup/ nfs"];
  writeFileSync(`${etc}/fstab`, lines.join("\n"));
  writeFileSync(`${etc}/systemd/system/mnt-nas.mount`, "[Mount]\nWhat=nas:/n\nWhere=/mnt/nas\n");
  const paths = ["/srv/my backup", "/mnt/nas/guests", "/mnt/nasty", "/srv/old", "/proc/self"];
  const found = paths.map((path) => missingMountAbove(path, diskHost(), etc));
  expect(found).toEqual(["/srv/my backup", "/mnt/nas", undefined, undefined, undefined]);
});

test("a missing mount does not count for a path on a file system that is mounted below it", () => {
  const etc = testDirectory();
  writeFileSync(`${etc}/fstab`, "/dev/sdb1 /srv ext4 noauto");
  const host = diskHost();
  const mounts = host.mounts
    .filter(({ point }) => point === "/")
    .flatMap((root) => [root, { ...root, point: "/srv/guests" }]);
  const found = ["/srv/guests/db", "/srv/other"].map((path) => missingMountAbove(path, { ...host, mounts }, etc));
  expect(found).toEqual([undefined, "/srv"]);
});
