import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { ProcessIdentity } from "@berth/claims";
import { expect, onTestFinished, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { processAt, threadStates } from "../../src/libvirt/guest-process.ts";
import { QemuFreezer } from "../../src/libvirt/qemu-freezer.ts";

const freezer = new QemuFreezer({ isRemote: () => true });

/** Starts a process with one busy thread; its other threads sleep. */
async function busyProcess(): Promise<ProcessIdentity> {
  const child = spawn(process.execPath, ["-e", "console.log(); for (;;);"], { stdio: ["ignore", "pipe", "ignore"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  await once(child.stdout, "data");
  return processAt(child.pid ?? 0) as ProcessIdentity;
}

test("freezes all threads of a process until it is thawed", async () => {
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

test("refuses to freeze an already stopped process, which something else may continue", async () => {
  const target = await busyProcess();
  process.kill(target.pid, "SIGSTOP");
  await expect.poll(() => threadStates(target.pid).get(target.pid)).toBe("T");
  expect(freezer.freeze("a", target)).toBe(false);
});

test("does not signal another process that has the same PID", async () => {
  const other = await busyProcess();
  const target = { ...other, startTicks: other.startTicks - 1 };
  expect(freezer.freeze("a", target)).toBe(false);
  expect(freezer.inspect("a", target)).toEqual({ kind: "gone" });
});

test.each([
  ["reports its local file locks if it has no remote storage", false],
  ["ignores its local file locks if it has remote storage", true],
])("freezes a process, and %s", async (_, isRemote) => {
  const directory = testDirectory();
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
