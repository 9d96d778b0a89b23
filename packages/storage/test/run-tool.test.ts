import { expect, test } from "vitest";
import { runTool } from "../src/run-tool.ts";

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
