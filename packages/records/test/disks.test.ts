import { expect, test } from "vitest";
import { isSameDisk, sourceAt } from "../src/disks.ts";

const disk = (id: string, shared: boolean, inode = "12") => ({ ids: [id], shared, inode });

test("an NFS server's local file is the disk that its clients see with the same inode", () => {
  expect(isSameDisk(disk("server", false), disk("export", true))).toBe(true);
  expect(isSameDisk(disk("server", false), disk("export", true, "13"))).toBe(false);
});

test("the same inode on two hosts' own disks, or on two shares, does not mean the same disk", () => {
  expect(isSameDisk(disk("h1", false), disk("h2", false))).toBe(false);
  expect(isSameDisk(disk("one export", true), disk("another export", true))).toBe(false);
});

test("a device's path identifies a disk only if one fingerprint has no other id", () => {
  const device = (...ids: string[]) => ({ ids: ["/dev/sdb", ...ids], shared: true });
  expect(isSameDisk(device(), device("wwn 1"))).toBe(true);
  expect(isSameDisk(device("wwn 1"), device())).toBe(true);
  expect(isSameDisk(device("wwn 1"), device("wwn 2"))).toBe(false);
});

test("a backing image below /dev is inspected as a block device", () => {
  expect(["/dev/vg/base", "/vm/base"].map((path) => sourceAt(path).type)).toEqual(["block", "file"]);
});
