/** A stopped FUSE daemon stands for a storage server that is cut off: a kill ends the wait for it, but not the request. */
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { hasJobTools, JobToolList, killJobTools } from "../src/job-tools.ts";

const soon = { timeout: 20_000 };

/** Starts a listed tool that has a file open, and blocks in `command` once the storage hangs. */
async function blockedTool(command: string, isShared: boolean) {
  const runDir = testDirectory();
  const [source, mount] = [join(runDir, "source"), join(runDir, "mount")];
  for (const directory of [source, mount]) mkdirSync(directory);
  writeFileSync(join(source, "image"), "old");
  const server = spawn("bindfs", ["-f", source, mount]);
  onTestFinished(() => {
    server.kill("SIGCONT");
    execFileSync("umount", ["-l", mount]);
    server.kill("SIGKILL");
  });
  await expect.poll(() => readFileSync("/proc/self/mounts", "utf8"), soon).toContain(mount);
  const tool = spawn("sh", ["-c", `exec 3<>${mount}/image; kill -STOP ${server.pid}; ${command}`], { detached: true });
  new JobToolList(runDir).add(tool.pid as number, "a", isShared);
  const stateOf = (pid?: number) => /\) (.)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))?.[1];
  await expect.poll(() => stateOf(server.pid), soon).toBe("T");
  // On some kernels, a read waits for the page that the read-ahead has requested.
  await expect.poll(() => readFileSync(`/proc/${tool.pid}/stack`, "utf8"), soon).toMatch(/fuse|filemap_read/);
  const isKilled = () => /^ShdPnd:.*1..$/m.test(readFileSync(`/proc/${tool.pid}/status`, "utf8"));
  return { runDir, server, isKilled, image: join(source, "image") };
}

test("a tool on shared storage is not killed until its write has returned", async () => {
  const { runDir, server, isKilled, image } = await blockedTool("printf new >&3; exec sleep 600", true);
  expect(killJobTools(runDir)).toHaveLength(1);
  expect(isKilled()).toBe(false);
  server.kill("SIGCONT");
  await expect.poll(() => hasJobTools(runDir), soon).toBe(false);
  expect(readFileSync(image, "utf8")).toBe("new");
});

test.each([
  ["a tool that only waits for a read", "read -r _ <&3", true],
  ["a tool that only waits for the state of the storage", "exec stat -f /proc/self/fd/3", true],
  ["a tool whose writes no successor uses", "printf new >&3", false],
])("%s is killed at once", async (_, command, isShared) => {
  const { runDir, isKilled } = await blockedTool(command, isShared);
  killJobTools(runDir);
  expect(!hasJobTools(runDir) || isKilled()).toBe(true);
});
