/** The agent's main thread renews leases, so a slow policy is evaluated in a worker thread. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultConfig } from "@berth/runtime/config/berth-config";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { loadPolicy } from "../src/policy-load.ts";
import { PolicyMemo } from "../src/policy-memo.ts";
import { EvaluationTooSlow } from "../src/worker-evaluation.ts";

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

function loadLarge(files: Record<string, string>, paddingBytes: number) {
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(directory, name), `${text}\n${"#".repeat(paddingBytes)}\n`);
  return loadPolicy({ files: [join(directory, "p.cf")], config, othersWait: true, avoidsWorker: true });
}

const withInput = {
  "p.cf": 'body file control { inputs => { "more.cf" }; } bundle agent main { methods: "more"; }',
  "more.cf": 'bundle agent more { reports: "from the input"; }',
};

test("evaluates large files without a thread, and lets other work run between them", async () => {
  let turns = 0;
  let immediate = setImmediate(function count() {
    turns += 1;
    immediate = setImmediate(count);
  });
  const { reports } = await loadLarge(withInput, 200_000).finally(() => clearImmediate(immediate));
  expect(reports).toEqual(["from the input"]);
  expect(turns).toBeGreaterThanOrEqual(4);
});

test("leaves files of more than 4 MiB together to a thread", async () => {
  await expect(loadLarge(withInput, 2_200_000)).rejects.toBeInstanceOf(EvaluationTooSlow);
});

test("gives up the parse of one long bundle at the time limit", async () => {
  const now = performance.now.bind(performance);
  let readings = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 100 * readings++);
  onTestFinished(() => clock.mockRestore());
  // The syntax error keeps the policy from running, so only the parse can reach the limit.
  const loading = loadLarge({ "p.cf": `bundle agent main { reports: ${'"a";'.repeat(50_000)} } }` }, 0);
  await expect(loading).rejects.toBeInstanceOf(EvaluationTooSlow);
  expect(readings).toBeLessThan(10);
});
