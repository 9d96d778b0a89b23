import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { expect, test } from "vitest";
import { probeName, runProbe } from "../src/probe-process.ts";
import { endToolsOn } from "../src/tool-processes.ts";

test("a killed probe whose child still writes neither blocks its mount nor changes the next result", async () => {
  expect(await runProbe("nas", ["sh", "-c", "head -c 20M /dev/zero & kill -9 $$"], 2_000)).toBeUndefined();
  expect(String((await runProbe("nas", ["echo", "next"]))?.stdout).slice(0, 20)).toBe("next\n");
});

test("the cleanup of a job spares a probe that reads its draft", async () => {
  using directory = mkdtempDisposableSync(`${tmpdir()}/berth-probe-`);
  const draft = `${directory.path}/draft`;
  execFileSync("mkfifo", [draft]);
  const probe = runProbe("nas", ["sh", "-c", 'cat "$1"; echo read', probeName, draft]);
  const writer = await open(draft, "w");
  await endToolsOn(draft);
  await writer.close();
  expect(String((await probe)?.stdout)).toBe("read\n");
});
