import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { PromiseLocks } from "../../src/converge/promise-locks.ts";

let directory: string;
let path: string;
let nowSeconds: number;
let locks: PromiseLocks;

beforeEach(() => {
  directory = testDirectory();
  path = join(directory, "promise-locks.json");
  nowSeconds = 1_800_000_000;
  locks = new PromiseLocks(path, () => nowSeconds);
});

const web = guestPromise("web");
const isFree = async (promise = web) => (await locks.take([promise])).get(promise)?.held === false;
const evaluate = async (promise = web) => {
  await locks.take([promise]);
  await locks.release([promise], new Set([promise]));
};

test("a promise is evaluated again when ifelapsed minutes have passed, and not before", async () => {
  expect(await isFree()).toBe(true);
  await evaluate();
  nowSeconds += 59;
  expect((await locks.take([web])).get(web)).toEqual({
    held: true,
    reason: "evaluated 59 s ago, ifelapsed is 1 min",
  });
  nowSeconds += 1;
  expect(await isFree()).toBe(true);
});

test("ifelapsed 0 never locks a promise, and writes no file", async () => {
  const always = guestPromise("always", { action: { policy: "fix", ifElapsedMinutes: 0, expireAfterMinutes: 1 } });
  await evaluate(always);
  expect((await locks.take([always])).size).toBe(0);
  expect(readdirSync(directory)).toEqual([]);
});

test("an edited promise counts as new, but one that only moved in the file does not", async () => {
  await evaluate();
  expect(await isFree(guestPromise("web", { resources: { cpus: 2 } }))).toBe(true);
  expect(await isFree(guestPromise("web", { position: { file: "fleet.cf", line: 7, column: 3 } }))).toBe(false);
});

test("a promise that was locked but not evaluated can be evaluated immediately", async () => {
  await locks.take([web]);
  await locks.release([web], new Set());
  expect(await isFree()).toBe(true);
});

test("a promise is not locked after the clock was set back", async () => {
  await evaluate();
  nowSeconds -= 3600;
  expect(await isFree()).toBe(true);
});

test("another process's lock lasts for expireafter minutes, or until that process exits", async () => {
  const other: ChildProcess = spawn(process.execPath, ["-e", "process.stdin.resume()"], {
    stdio: ["pipe", "ignore", "ignore"],
  });
  try {
    await locks.take([web]);
    writeFileSync(path, readFileSync(path, "utf8").replace(`"pid":${process.pid}`, `"pid":${other.pid}`));
    nowSeconds += 59;
    expect((await locks.take([web])).get(web)).toMatchObject({
      held: true,
      reason: `process ${other.pid} has been working on it for 59 s`,
    });
    nowSeconds += 1;
    expect(await isFree()).toBe(true);
    writeFileSync(path, readFileSync(path, "utf8").replace(`"pid":${process.pid}`, `"pid":${other.pid}`));
  } finally {
    other.kill("SIGKILL");
    await once(other, "exit");
  }
  expect(await isFree()).toBe(true);
});

test("a damaged lock file only loses the lock times", async () => {
  await evaluate();
  writeFileSync(path, "{ half");
  expect(await isFree()).toBe(true);
});
