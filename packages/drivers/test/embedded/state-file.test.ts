import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { acquireFileLock } from "@berth/runtime/state/file-lock";
import { beforeEach, expect, test } from "vitest";
import { stepOf } from "../../../../test/support/drivers/contract-host.ts";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { EmbeddedHypervisor } from "../../src/embedded/embedded-hypervisor.ts";
import { StateStore } from "../../src/embedded/state-store.ts";

let directory: string;
let path: string;

beforeEach(() => {
  directory = testDirectory();
  path = join(directory, "embedded.json");
});

const define = (name: string) =>
  stepOf({
    kind: "define-domain",
    domain: name,
    xml: `<domain type='kvm'><name>${name}</name><memory>32768</memory><os><type>hvm</type></os></domain>`,
  });
const open = () => new EmbeddedHypervisor({ store: new StateStore(path) });
const namesIn = async (hypervisor: EmbeddedHypervisor) =>
  (await hypervisor.observe()).domains.map(({ name }) => name).toSorted();

test("a completed change is visible to the next process", async () => {
  await open().perform(define("kept"));
  expect(await namesIn(open())).toEqual(["kept"]);
});

test("observing writes no file", async () => {
  await open().observe();
  expect(readdirSync(directory)).toEqual([]);
});

test.each([
  ["truncated", (text: string) => text.slice(0, text.length / 2)],
  ["changed in one character", (text: string) => text.replace("kept", "kebt")],
  ["emptied", () => ""],
  ["written by another program", () => "{}\n"],
  ["written in a later format", (text: string) => text.replace("berth-embedded-1", "berth-embedded-2")],
])("a state file that was %s is rejected and left unchanged, never read as empty", async (_, damage) => {
  await open().perform(define("kept"));
  const damaged = damage(readFileSync(path, "utf8"));
  writeFileSync(path, damaged);
  await expect(open().observe()).rejects.toMatchObject({ code: "STATE_FILE_CORRUPT" });
  await expect(open().perform(define("other"))).rejects.toMatchObject({ code: "STATE_FILE_CORRUPT" });
  expect(readFileSync(path, "utf8")).toBe(damaged);
});

test("two connections that alternately change the file lose no change", async () => {
  const [left, right] = [open(), open()];
  const names = Array.from({ length: 40 }, (_, index) => `guest-${index}`);
  await Promise.all(names.map((name, index) => (index % 2 === 0 ? left : right).perform(define(name))));
  expect(await namesIn(open())).toEqual(names.toSorted());
  await Promise.all([left.close(), right.close()]);
  expect(readdirSync(directory)).toEqual(["embedded.json"]);
});

test("a rejected change does not affect the other changes in its batch", async () => {
  const hypervisor = open();
  const [good, bad] = await Promise.allSettled([
    hypervisor.perform(define("good")),
    hypervisor.perform(stepOf({ kind: "resume-domain", domain: "absent" })),
  ]);
  expect([good.status, bad.status]).toEqual(["fulfilled", "rejected"]);
  expect(await namesIn(open())).toEqual(["good"]);
});

test("waits for a lock that a live process holds, then fails with that process's PID", async () => {
  const lock = await acquireFileLock(`${path}.lock`);
  await expect(acquireFileLock(`${path}.lock`, 20)).rejects.toMatchObject({
    code: "STATE_FILE_LOCKED",
    message: expect.stringContaining(String(process.pid)),
  });
  const waiting = acquireFileLock(`${path}.lock`);
  lock.release();
  (await waiting).release();
  expect(readdirSync(directory)).toEqual([]);
});

test("the lock of a process that was killed is taken over", async () => {
  const script = `
    import { acquireFileLock } from ${JSON.stringify(new URL("../../../runtime/src/state/file-lock.ts", import.meta.url).href)};
    await acquireFileLock(${JSON.stringify(`${path}.lock`)});
    process.kill(process.pid, "SIGKILL");`;
  const killed = spawnSync(process.execPath, ["--input-type=module-typescript", "-e", script]);
  expect(killed.signal).toBe("SIGKILL");
  expect(readdirSync(directory)).toContain("embedded.json.lock");
  (await acquireFileLock(`${path}.lock`, 1000)).release();
  expect(readdirSync(directory)).toEqual([]);
});

test("a lock file that Berth did not write is not taken over", async () => {
  writeFileSync(`${path}.lock`, "keep out\n");
  await expect(acquireFileLock(`${path}.lock`, 20)).rejects.toMatchObject({ code: "STATE_FILE_LOCKED" });
});

test("fails each change with the path and a remedy if the state directory cannot be created, and still closes", async () => {
  writeFileSync(join(directory, "file"), "");
  const hypervisor = new EmbeddedHypervisor({ store: new StateStore(join(directory, "file", "embedded.json")) });
  await expect(hypervisor.perform(define("web"))).rejects.toMatchObject({
    code: "STATE_FILE_UNAVAILABLE",
    message: expect.stringContaining(join(directory, "file")),
    remedy: expect.stringContaining("--state-dir"),
  });
  await hypervisor.close();
});
