import { execFileSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { diskHost, newerOverlays, snapshotFiles } from "@berth/storage";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";

function image() {
  const directory = testDirectory();
  const base = { path: `${directory}/base`, format: "raw" };
  const write = () => writeFileSync(base.path, Buffer.alloc(65_536));
  write();
  const newer = () => newerOverlays(base.path, diskHost(), new Set());
  return { directory, base, write, newer, path: `${directory}/top`, job: `${directory}/job` };
}

test("an empty overlay does not count as newer than its base, and replaces no file", async () => {
  const { directory, base, newer, path, job } = image();
  expect(await snapshotFiles.createOverlay(path, base, job)).toBe(true);
  expect(await newer()).toEqual([]);
  await expect(snapshotFiles.createOverlay(path, base, job)).rejects.toThrow();
  expect(readdirSync(directory)).toEqual(["base", "top"]);
});

test("a barrier needs the job's directory, stays newer than its image, and cannot be used as a disk", async () => {
  const { base, write, newer, path, job } = image();
  await expect(snapshotFiles.createBarrier(path, base.path, job)).rejects.toThrow(`cannot create ${job}/`);
  await snapshotFiles.createDirectory(job);
  await snapshotFiles.createBarrier(path, base.path, job);
  write();
  expect(await newer()).toEqual([path]);
  expect(() => execFileSync("qemu-img", ["map", path], { stdio: "pipe" })).toThrow("backing file");
});
