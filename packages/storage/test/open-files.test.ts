import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { classifyDisk, diskHost } from "../src/index.ts";
import { openFiles, writesOutliveProcess } from "../src/open-files.ts";

async function spawnHolding(paths: readonly string[]) {
  const descriptors = paths.map((path) => openSync(path, "r"));
  const child = spawn("cat", { stdio: ["pipe", "ignore", "ignore", ...descriptors] });
  onTestFinished(() => void child.kill());
  await once(child, "spawn");
  for (const descriptor of descriptors) closeSync(descriptor);
  return { child, pid: child.pid ?? 0 };
}

test("ignores pipes, character devices and kernel files, and classifies regular files like the policy checks do", async () => {
  const place = import.meta.filename;
  const { pid } = await spawnHolding(["/dev/zero", "/proc/uptime", place]);
  const files = openFiles(pid);
  const [disks, others] = [files.filter(({ target }) => target === place), files.filter(({ fd }) => Number(fd) < 5)];
  expect([disks.length, others.length]).toEqual([1, 5]);
  expect(writesOutliveProcess(pid, others)).toBe(false);
  const { backend } = classifyDisk({ type: "file", place, servers: [] }, diskHost());
  expect(writesOutliveProcess(pid, disks)).toBe(backend.writesOutliveQemu);
});

test("returns undefined for a process that has exited", async () => {
  const { child, pid } = await spawnHolding([import.meta.filename]);
  const files = openFiles(pid);
  child.kill();
  await once(child, "exit");
  expect(writesOutliveProcess(pid, files)).toBeUndefined();
});
