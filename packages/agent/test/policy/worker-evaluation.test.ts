/** The agent's main thread renews leases, so a slow policy is evaluated in a worker thread. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { loadPolicy } from "../../src/policy/policy-load.ts";
import { PolicyMemo } from "../../src/policy/policy-memo.ts";

let directory: string;
beforeEach(() => {
  directory = testDirectory();
});

const config = { ...defaultConfig, allowExecresult: true };

function load(body: string, memo = new PolicyMemo()) {
  const file = join(directory, "p.cf");
  writeFileSync(file, `bundle agent main\n{\n${body}\n}\n`);
  return loadPolicy({ files: [file], config, othersWait: true }, memo);
}

async function turnsDuring(run: Promise<unknown>): Promise<number> {
  let turns = 0;
  const timer = setInterval(() => {
    turns += 1;
  }, 1);
  await run;
  clearInterval(timer);
  return turns;
}

test("runs a policy's command without blocking the main thread, and uses its result", async () => {
  const loading = load('vars: "x" string => execresult("sleep 0.3; echo done", "useshell"); reports: "$(x)";');
  expect(await turnsDuring(loading)).toBeGreaterThan(10);
  expect((await loading).reports).toEqual(["done"]);
});

test("evaluates a large list expansion completely without blocking the main thread", async () => {
  const guests = `vars: "a" slist => expandrange("a[1-100]", 1); "b" slist => expandrange("b[1-100]", 1); "x[$(a)$(b)]" string => "$(a)";
    reports: "$(x[a7b9])";`;
  // Speed up this thread's clock, so that even a fast machine exceeds the time limit.
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() * 100);
  onTestFinished(() => clock.mockRestore());
  const loading = load(guests);
  expect(await turnsDuring(loading)).toBeGreaterThan(3);
  expect((await loading).reports).toEqual(["a7"]);
});

test("detects changes to files that the worker read", async () => {
  const memo = new PolicyMemo();
  const other = join(directory, "other.txt");
  writeFileSync(other, "one");
  const text = `vars: "c" string => execresult("echo c", "useshell"); "x" string => readfile("${other}", 9); reports: "$(c) $(x)";`;
  expect((await load(text, memo)).reports).toEqual(["c one"]);
  expect(memo.isCurrent).toBe(true);
  writeFileSync(other, "another");
  expect(memo.isCurrent).toBe(false);
});
