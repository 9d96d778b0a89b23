/** Runs `deploy/feed-watchdog.sh` with the dead-man's side of its files. The device is a named pipe or a plain file. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { uptime } from "node:os";
import { join } from "node:path";
import { type FeedPermit, guardRules, type StopVerdict } from "@berth/claims";
import { expect, it, onTestFinished, vi } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { FeederFiles } from "../src/watchdog/feeder-files.ts";
import { HostGuard } from "../src/watchdog/host-guard.ts";
import { openGuard } from "../src/watchdog/open-guard.ts";

const nowMs = () => Math.round(uptime() * 1_000);
const now = () => ({ bootMs: nowMs(), monoMs: nowMs() });
const hour = 3_600_000;
const forever = Number.POSITIVE_INFINITY;
const patiently = { timeout: 10_000, interval: 20 };

function startFeeder({ unit = "", canBeDisarmed = true } = {}) {
  const directory = testDirectory();
  const [device, script] = [join(directory, "a device"), join(directory, "feed-watchdog.sh")];
  writeFileSync(device, "");
  copyFileSync(join(import.meta.dirname, "../../../deploy/feed-watchdog.sh"), script);
  writeFileSync(join(directory, "systemctl"), `#!/bin/sh\necho "$@" >> ${directory}/calls\n`, { mode: 0o755 });
  const files = new FeederFiles(directory, "boot");
  files.writeDevices({ devices: [{ path: device, canBeDisarmed }], timeoutMs: 3_000 });
  const env = { PATH: `${directory}:${process.env.PATH}` };
  const child = spawn("bash", [script, directory, unit], { stdio: "ignore", env });
  onTestFinished(() => void child.kill("SIGKILL"));
  /** Returns the state of a poll that has read the files as they are now. */
  const nextState = async () => {
    for (let polls = 0; polls < 2; polls += 1) {
      const sinceMs = nowMs();
      await vi.waitUntil(() => (files.readState()?.atMs ?? 0) > sinceMs, patiently);
    }
    return files.readState()?.state;
  };
  const permit = (leftMs: number, hasGuests = true) =>
    files.writePermit({ leaseEndMs: nowMs() + leftMs, allowedMs: 3_000, hasGuests });
  return { directory, script, child, files, nextState, permit, written: () => readFileSync(device, "utf8") };
}

it("feeds exactly when the core's rules say so", async () => {
  const { files, nextState } = startFeeder();
  const at = nowMs();
  const cases: readonly (readonly [Omit<FeedPermit, "hasGuests">, StopVerdict?])[] = [
    [{ leaseEndMs: at + hour, allowedMs: 1_000 }],
    [{ leaseEndMs: at - 1, allowedMs: 3_000 }],
    [{ leaseEndMs: at - 1, allowedMs: hour }],
    [
      { leaseEndMs: at - 1, allowedMs: 1_000 },
      { coversMs: at - 1, untilMs: forever },
    ],
    [
      { leaseEndMs: at - 1, allowedMs: 1_000 },
      { coversMs: at - 2, untilMs: forever },
    ],
    [
      { leaseEndMs: at - 1, allowedMs: 1_000 },
      { coversMs: at, untilMs: at },
    ],
  ];
  const states = [];
  for (const [lease, verdict] of cases) {
    const permit = { ...lease, hasGuests: true };
    files.writePermit(permit);
    files.writeVerdict(verdict);
    const feeds =
      guardRules.feedsForLease(permit, 3_000, at) || (verdict && guardRules.feedsForVerdict(permit, verdict, at));
    states.push(await nextState());
    expect(states.at(-1)).toBe(feeds ? "fed" : "stopped");
  }
  expect(states).toEqual(["fed", "stopped", "fed", "fed", "stopped", "stopped"]);
});

it("arms the device only for a guest or a job's tool, and follows an extension of this boot only", async () => {
  const { directory, files, nextState, permit, written } = startFeeder();
  permit(hour, false);
  expect([await nextState(), written()]).toEqual(["idle", "1V"]);
  writeFileSync(join(directory, "job-tools"), "");
  expect([await nextState(), written().at(-1)]).toEqual(["fed", "1"]);
  permit(-1, false);
  const extension = { bootId: "", inc: 1, deadline: { bootMs: nowMs() + hour, monoMs: 0 } };
  new FeederFiles(directory, "earlier boot").writeExtension(extension);
  expect(await nextState()).toBe("stopped");
  const before = written();
  expect([await nextState(), written()]).toEqual(["stopped", before]);
  files.writeExtension(extension);
  expect(await nextState()).toBe("fed");
  rmSync(join(directory, "job-tools"));
  await vi.waitUntil(() => written().endsWith("V"), patiently);
});

it("keeps feeding a device that cannot be disarmed", async () => {
  const { nextState, written } = startFeeder({ canBeDisarmed: false });
  await nextState();
  await nextState();
  expect(written()).toMatch(/^1{3,}$/);
});

it("obeys a signal only once the guests are stopped", async () => {
  const { child, files, nextState, permit, written } = startFeeder();
  permit(hour);
  await nextState();
  child.kill("SIGTERM");
  expect(await nextState()).toBe("fed");
  files.writeVerdict({ coversMs: nowMs() + 2 * hour, untilMs: forever });
  await once(child, "exit");
  expect(written().at(-1)).toBe("V");
});

it("disarms the device when its release is gone", async () => {
  const { child, script, nextState, permit, written } = startFeeder();
  permit(hour);
  await nextState();
  rmSync(script);
  await once(child, "exit");
  expect(written().at(-1)).toBe("V");
});

it("starts a stopped dead-man shortly before the lease ends", async () => {
  const { directory, nextState, permit } = startFeeder({ unit: "dead-man.service" });
  const devices = join(directory, "watchdog-devices");
  const endedPid = execFileSync("sh", ["-c", "echo $$"], { encoding: "utf8" }).trim();
  writeFileSync(join(directory, "calls"), "");
  writeFileSync(devices, readFileSync(devices, "utf8").replace(` ${process.pid} `, ` ${endedPid} `));
  permit(hour);
  await nextState();
  expect(readFileSync(join(directory, "calls"), "utf8")).toBe("");
  permit(1_900);
  await vi.waitUntil(
    () => readFileSync(join(directory, "calls"), "utf8").includes("start dead-man.service"),
    patiently,
  );
});

it("a dead-man outside its unit opens no device unless one is configured", () => {
  const reportOf = (watchdog: string | undefined) => {
    const guard = openGuard(testDirectory(), "boot", watchdog);
    guard.publish(undefined, undefined, now());
    return guard.report(now());
  };
  expect(reportOf(undefined)).toEqual({ watchdog: "absent", guard: "unguarded" });
  expect(reportOf("none")).toEqual({ watchdog: "absent" });
  expect(reportOf("/nowhere")).toMatchObject({
    guard: "unguarded",
    problem: expect.stringContaining("does not exist"),
  });
});

it("a dead-man starts the feeder for a configured device, and reports it as armed once a guest is listed", async () => {
  const directory = testDirectory();
  const device = join(directory, "device");
  execFileSync("mkfifo", [device]);
  const guard = openGuard(directory, "boot", device);
  const poll = () => {
    guard.publish(undefined, undefined, now());
    return guard.report(now());
  };
  expect(poll()).toMatchObject({ guard: 3_000, isArmed: false });
  new FeederFiles(directory, "boot").writePermit({ leaseEndMs: nowMs() + hour, allowedMs: 3_000, hasGuests: true });
  await vi.waitUntil(() => poll().isArmed, patiently);
});

it("a host counts as unguarded once no feeder has reported for five seconds", () => {
  const directory = testDirectory();
  mkdirSync(join(directory, "run"));
  execFileSync("mkfifo", [join(directory, "device")]);
  const files = new FeederFiles(join(directory, "run"), "boot");
  const guard = new HostGuard({ files }, { path: join(directory, "device"), isDefault: true });
  guard.publish(undefined, undefined, { bootMs: 1_000, monoMs: 1_000 });
  expect(guard.report({ bootMs: 5_900, monoMs: 5_900 })).toMatchObject({ guard: 3_000, isArmed: false });
  expect(guard.report({ bootMs: 6_100, monoMs: 6_100 })).toMatchObject({ guard: "unguarded", watchdog: "failed" });
});
