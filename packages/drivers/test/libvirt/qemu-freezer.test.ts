import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ProcessIdentity } from "@berth/claims";
import { expect, onTestFinished, test } from "vitest";
import { processAt, threadStates } from "../../src/libvirt/guest-process.ts";
import { QemuFreezer } from "../../src/libvirt/qemu-freezer.ts";

const freezer = new QemuFreezer({ isRemote: () => true });

/** One thread of it is always busy, and the others sleep. */
async function busyProcess(): Promise<ProcessIdentity> {
  const child = spawn(process.execPath, ["-e", "console.log(); for (;;);"], { stdio: ["ignore", "pipe", "ignore"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  await once(child.stdout, "data");
  return processAt(child.pid ?? 0) as ProcessIdentity;
}

test("a signal to one thread freezes them all, until the thaw", async () => {
  const target = await busyProcess();
  expect(freezer.inspect("a", target)).toEqual({ kind: "executing" });
  expect(freezer.freeze("a", target)).toBe(true);
  await expect
    .poll(() => freezer.inspect("a", target))
    .toEqual({ kind: "frozen", storage: "responds", holdsLocks: false });
  expect(new Set(threadStates(target.pid).values())).toEqual(new Set(["T"]));
  freezer.thaw("a", target);
  expect(freezer.inspect("a", target)).toEqual({ kind: "executing" });
});

test("a process that something else has stopped is refused, because that will continue it", async () => {
  const target = await busyProcess();
  process.kill(target.pid, "SIGSTOP");
  await expect.poll(() => threadStates(target.pid).get(target.pid)).toBe("T");
  expect(freezer.freeze("a", target)).toBe(false);
});

test("another process with the same pid is left alone", async () => {
  const other = await busyProcess();
  const target = { ...other, startTicks: other.startTicks - 1 };
  expect(freezer.freeze("a", target)).toBe(false);
  expect(freezer.inspect("a", target)).toEqual({ kind: "gone" });
});

test.each([
  ["count if it has no other storage", false],
  ["do not count beside remote storage", true],
])("a process with locks on a local file is frozen, and they %s", async (_, isRemote) => {
  const directory = mkdtempSync(join(tmpdir(), "berth-freezer-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  // 37 is F_OFD_SETLK, and a zeroed struct flock is a read lock on the whole file.
  const lock =
    '$| = 1; open my $file, "+>", $ARGV[0] or die; my $range = "\\0" x 32; fcntl $file, 37, $range or die; print "\\n"; sleep';
  const child = spawn("perl", ["-e", lock, join(directory, "disk")], { stdio: ["ignore", "pipe", "inherit"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  await once(child.stdout, "data");
  const target = processAt(child.pid ?? 0) as ProcessIdentity;
  const local = new QemuFreezer({ isRemote: () => isRemote });
  expect(local.freeze("a", target)).toBe(true);
  await expect
    .poll(() => local.inspect("a", target))
    .toEqual({ kind: "frozen", storage: "responds", holdsLocks: !isRemote });
});
