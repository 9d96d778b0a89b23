import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { processScope } from "../src/agent-on-duty.ts";
import { hasJobTools, JobToolList, killJobTools } from "../src/job-tools.ts";
import { replaceTmpfsFile } from "../src/tmpfs-file.ts";
import { FeederFiles } from "../src/watchdog/feeder-files.ts";

/** A process can be reaped at any moment, so only the read itself shows whether it exists. */
function runs(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return false;
  }
}

/** Starts a shell in a process group of its own, with a child. */
async function startGroup() {
  const shell = spawn("sh", ["-c", "sleep 600 & echo $!; wait"], { detached: true });
  const pid = shell.pid as number;
  const child = Number((await once(shell.stdout, "data"))[0]);
  onTestFinished(() => void (runs(child) && process.kill(-pid, "SIGKILL")));
  return { pid, running: () => [pid, child].filter(runs).length };
}

test("another process finds a listed tool, and kills it with its children", async () => {
  const [runDir, group] = [testDirectory(), await startGroup()];
  new JobToolList(runDir).add(group.pid, "a", true);
  killJobTools(runDir);
  await expect.poll(group.running).toBe(0);
});

test("a new tool withdraws the verdict that a dead-man has left, and counts until it has ended", async () => {
  const [runDir, group] = [testDirectory(), await startGroup()];
  new FeederFiles(runDir, "boot").writeVerdict({ coversMs: 1, untilMs: 2 });
  const end = new JobToolList(runDir).add(group.pid, "a", true);
  expect([existsSync(join(runDir, "watchdog-verdict")), hasJobTools(runDir)]).toEqual([false, true]);
  end();
  await expect.poll(() => hasJobTools(runDir)).toBe(false);
});

test("the next agent kills what its predecessor has left", async () => {
  const [runDir, group] = [testDirectory(), await startGroup()];
  new JobToolList(runDir).add(group.pid, "a", false);
  const next = new JobToolList(runDir);
  await expect.poll(() => next.has("a")).toBe(false);
  expect(group.running()).toBe(0);
});

test("only the tools of the named job are killed", async () => {
  const [list, first, second] = [new JobToolList(testDirectory()), await startGroup(), await startGroup()];
  list.add(first.pid, "a", true);
  list.add(second.pid, "b", true);
  list.kill("a");
  await expect.poll(first.running).toBe(0);
  expect(second.running()).toBe(2);
  expect(list.has("b")).toBe(true);
});

test("a process that has reused a tool's pid is left alone", async () => {
  const [runDir, group] = [testDirectory(), await startGroup()];
  const tools = [{ pid: group.pid, startTicks: 1, job: "a", isShared: true }];
  replaceTmpfsFile(join(runDir, "job-tools"), { version: 1, scope: processScope(), tools });
  expect(killJobTools(runDir)).toEqual([]);
  expect(group.running()).toBe(2);
});

test("a killed tool has ended even if its stopped agent cannot reap it", async () => {
  const runDir = testDirectory();
  const agent = spawn("sh", ["-c", "setsid sh -c 'echo $$; exec sleep 600' & exec sleep 600"]);
  onTestFinished(() => void agent.kill("SIGKILL"));
  const pid = Number((await once(agent.stdout, "data"))[0]);
  agent.kill("SIGSTOP");
  new JobToolList(runDir).add(pid, "a", true);
  await expect.poll(() => killJobTools(runDir)).toEqual([]);
  expect(readFileSync(`/proc/${pid}/stat`, "utf8")).toMatch(/\) Z /);
});
