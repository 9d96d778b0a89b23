import { execFileSync } from "node:child_process";
import { closeSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { acquireFileLock } from "../../src/state/file-lock.ts";

it.each(["", "\0".repeat(70)])("takes over a lock whose content was lost in a power cut", async (content) => {
  const directory = testDirectory();
  const path = join(directory, "store.lock");
  writeFileSync(path, content);
  await acquireFileLock(path, 0);
  expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject({ pid: process.pid });
});

/** No process has this pid, which is above the kernel's limit. */
const stale = JSON.stringify({ pid: 2 ** 22 + 1, started: "1" });

function staleLock(): string {
  const path = join(testDirectory(), "store.lock");
  writeFileSync(path, stale);
  return path;
}

it("leaves a dead holder's lock to the process that is taking it over, until that process exits", async () => {
  const path = staleLock();
  const rival = openSync(path, "r");
  execFileSync("flock", ["-n", "0"], { stdio: [rival] });
  await expect(acquireFileLock(path, 0)).rejects.toMatchObject({ code: "STATE_FILE_LOCKED" });
  closeSync(rival);
  (await acquireFileLock(path, 0)).release();
});

it("never moves the lock of a process that took over first, which would let a third process in", async () => {
  const path = staleLock();
  const changedAt = (file: string) => statSync(file, { bigint: true }).ctimeNs;
  let takenAt = 0n;
  // The rival takes over while this process checks whether the former holder is alive.
  const kill = vi.spyOn(process, "kill").mockImplementationOnce(() => {
    rmSync(path);
    writeFileSync(path, JSON.stringify({ pid: process.pid, started: "" }));
    takenAt = changedAt(path);
    // A rename changes the file's ctime, but only once the file system's coarse clock has advanced.
    do writeFileSync(`${path}.clock`, "tick");
    while (changedAt(`${path}.clock`) === takenAt);
    throw Object.assign(new Error("no such process"), { code: "ESRCH" });
  });
  onTestFinished(() => kill.mockRestore());
  await expect(acquireFileLock(path, 0)).rejects.toMatchObject({ code: "STATE_FILE_LOCKED" });
  expect(changedAt(path)).toBe(takenAt);
});

it("takes over a dead holder's lock on a machine without flock", async () => {
  vi.stubEnv("PATH", testDirectory());
  onTestFinished(() => void vi.unstubAllEnvs());
  const path = staleLock();
  await acquireFileLock(path, 0);
  expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject({ pid: process.pid });
});
