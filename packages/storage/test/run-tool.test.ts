import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { runTool } from "../src/run-tool.ts";
import { type ToolSupervisor, withToolSupervisor } from "../src/tool-supervisor.ts";

test("passes input to the tool and returns its output", async () => {
  expect(await runTool(["cat"], { input: "secret" })).toBe("secret");
});

test("a failure carries the tool's own error and exit code", async () => {
  await expect(runTool(["sh", "-c", "echo no such volume >&2; exit 5"])).rejects.toMatchObject({
    message: "sh failed with exit code 5: no such volume",
    exit: 5,
  });
});

test("names the package to install if the tool is missing", async () => {
  await expect(runTool(["no-such-tool"], { package: "lvm2" })).rejects.toMatchObject({
    message: "no-such-tool cannot be run (ENOENT): install the package lvm2",
    exit: "missing",
  });
});

test("times out if the tool hangs", async () => {
  await expect(runTool(["sleep", "600"], { timeoutMs: 50 })).rejects.toMatchObject({ exit: "timeout" });
});

test("a supervised tool behaves like any other, and its supervisor learns of its end", async () => {
  const events: string[] = [];
  const admit = () => events.push("admitted") && (() => void events.push("released"));
  await withToolSupervisor({ admit } as ToolSupervisor, async () => {
    expect(await runTool(["cat"], { input: "secret" })).toBe("secret");
    await expect(runTool(["sh", "-c", "exit 127"])).rejects.toMatchObject({ exit: 127 });
    await expect(runTool(["no-such-tool"], { package: "lvm2" })).rejects.toMatchObject({
      message: "no-such-tool cannot be run (ENOENT): install the package lvm2",
      exit: "missing",
    });
  });
  expect(events).toEqual(["admitted", "released", "admitted", "released", "admitted", "released"]);
});

test("a tool that its supervisor refuses is never executed", async () => {
  const path = join(testDirectory(), "written");
  let child = 0;
  const admit = (pid: number) => {
    child = pid;
    throw new Error("the lease has expired");
  };
  await expect(withToolSupervisor({ admit }, () => runTool(["touch", path]))).rejects.toThrow("the lease has expired");
  await expect.poll(() => existsSync(`/proc/${child}`)).toBe(false);
  expect(existsSync(path)).toBe(false);
});

test("work that outlasts a step is no longer supervised", async () => {
  const { promise: stepEnded, resolve } = Promise.withResolvers<void>();
  const admit = () => expect.fail("the step has ended");
  const { later } = await withToolSupervisor({ admit }, async () => ({
    later: stepEnded.then(() => runTool(["echo"])),
  }));
  resolve();
  expect(await later).toBe("\n");
});
