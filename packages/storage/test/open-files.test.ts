import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { classifyDisk, diskHost } from "../src/index.ts";
import { openFiles, writesOutliveProcess } from "../src/open-files.ts";

async function holding(paths: readonly string[]) {
  const descriptors = paths.map((path) => openSync(path, "r"));
  const child = spawn("cat", { stdio: ["pipe", "ignore", "ignore", ...descriptors] });
  onTestFinished(() => void child.kill());
  await once(child, "spawn");
  for (const descriptor of descriptors) closeSync(descriptor);
  return { child, pid: child.pid ?? 0 };
}

test("pipes, character devices and kernel files are no storage; a file counts as it does for the policy checks", async () => {
  const place = import.meta.filename;
  const { pid } = await holding(["/dev/zero", "/proc/uptime", place]);
  const files = openFiles(pid);
  const [disks, others] = [files.filter(({ target }) => target === place), files.filter(({ fd }) => Number(fd) < 5)];
  expect([disks.length, others.length]).toEqual([1, 5]);
  expect(writesOutliveProcess(pid, others)).toBe(false);
  const { backend } = classifyDisk({ type: "file", place, servers: [] }, diskHost());
  expect(writesOutliveProcess(pid, disks)).toBe(backend.writesOutliveQemu);
});

test("nothing is concluded about a process that has ended", async () => {
  const { child, pid } = await holding([import.meta.filename]);
  const files = openFiles(pid);
  child.kill();
  await once(child, "exit");
  expect(writesOutliveProcess(pid, files)).toBeUndefined();
});
