import { expect, test } from "vitest";
import { isSameDisk } from "../src/disks.ts";

const disk = (id: string, shared: boolean, inode = "12") => ({ ids: [id], shared, inode });

test("an NFS server's local file is the disk that its clients see with the same inode", () => {
  expect(isSameDisk(disk("server", false), disk("export", true))).toBe(true);
  expect(isSameDisk(disk("server", false), disk("export", true, "13"))).toBe(false);
});

test("the same inode on two hosts' own disks, or on two shares, is a coincidence", () => {
  expect(isSameDisk(disk("h1", false), disk("h2", false))).toBe(false);
  expect(isSameDisk(disk("one export", true), disk("another export", true))).toBe(false);
});
