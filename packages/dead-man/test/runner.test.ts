import { createDeadMan, type FeedGuest } from "@berth/claims";
import type { FenceDriver, TrackedGuest } from "@berth/drivers/fence-driver";
import { expect, onTestFinished, test, vi } from "vitest";
import { DeadManRunner } from "../src/dead-man/dead-man-runner.ts";

test("the dead-man remembers a guest's process until the guest leaves the feed", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const process = { pid: 4711, startTicks: 1 };
  const listed = (guest: string): FeedGuest => ({
    guest,
    uuid: "",
    resumeInFlight: false,
    onIsolated: { kind: "pause" },
  });
  let guests = [listed("web")];
  const polled: TrackedGuest[] = [];
  const driver: FenceDriver = {
    up: true,
    degraded: [],
    poll: async (tracked) => {
      polled.push(...tracked);
      return tracked.map(({ guest }) => ({ guest, state: "paused", process }));
    },
    suspend: async () => "done",
    releaseDisks: async () => "done",
    reacquireDisks: async () => "done",
    recordStorage: () => {},
    sever: () => {},
    kill: () => "done",
    close: async () => {},
  };
  const expired = { bootId: "b1", deadline: { bootMs: 0, monoMs: 0 }, killMs: 500, stopMs: 1_000, pollMs: 100 };
  new DeadManRunner(
    {
      machine: createDeadMan(),
      clock: { now: () => ({ bootMs: performance.now(), monoMs: performance.now() }) },
      driver,
      guard: { publish: () => {}, report: () => ({ watchdog: "absent" }) },
      readFeed: () => ({ ...expired, guests }),
      killTools: () => false,
      unrecordedGuests: () => [],
      hasTools: () => false,
      writeHeartbeat: () => {},
      log: () => {},
    },
    { bootId: "b1", guests: [], withoutDisks: [], frozen: [], degraded: [] },
  ).start();
  const pollsWith = async (guest: string) => {
    guests = [listed(guest)];
    polled.length = 0;
    await vi.advanceTimersByTimeAsync(5_000);
    return polled;
  };
  expect((await pollsWith("web")).at(-1)).toEqual({ guest: "web", uuid: "", process });
  await pollsWith("db");
  expect((await pollsWith("web"))[0]).toEqual({ guest: "web", uuid: "" });
});

test("the dead-man seldom repeats its heartbeat, but obeys and reports a shortened lease within one poll", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const after = (ms: number) => ({ bootMs: performance.now() + ms, monoMs: performance.now() + ms });
  const guests: FeedGuest[] = [{ guest: "web", uuid: "", resumeInFlight: false, onIsolated: { kind: "pause" } }];
  const [suspend, expired] = [vi.fn(async () => "done"), [] as boolean[]];
  let deadline = after(60_000);
  const poll = async () => [{ guest: "web", state: "running" }];
  new DeadManRunner(
    {
      machine: createDeadMan(),
      clock: { now: () => after(0) },
      driver: {
        degraded: [],
        poll,
        suspend,
        releaseDisks: async () => "done",
        recordStorage() {},
      } as unknown as FenceDriver,
      guard: { publish: () => {}, report: () => ({ watchdog: "absent" }) },
      readFeed: () => ({ bootId: "b1", killMs: 500, stopMs: 1_000, pollMs: 100, deadline, guests }),
      killTools: () => false,
      unrecordedGuests: () => [],
      hasTools: () => false,
      writeHeartbeat: (heartbeat) => void expired.push(heartbeat.expired),
      log: () => {},
    },
    { bootId: "b1", guests: [], withoutDisks: [], frozen: [], degraded: [] },
  ).start();
  await vi.advanceTimersByTimeAsync(810);
  deadline = after(0);
  await vi.advanceTimersByTimeAsync(100);
  expect([suspend.mock.calls.length, expired]).toEqual([1, [false, false, false, true]]);
});

test.each([false, true])("a dead-man that exits leaves a verdict unless a job has a tool (%s)", async (hasTools) => {
  const deadline = { bootMs: 60_000, monoMs: 60_000 };
  const verdicts: unknown[] = [];
  const runner = new DeadManRunner(
    {
      machine: createDeadMan(),
      clock: { now: () => ({ bootMs: 1, monoMs: 1 }) },
      driver: { degraded: [], poll: async () => [], recordStorage() {}, close() {} } as unknown as FenceDriver,
      guard: { publish: (verdict) => verdicts.push(verdict?.coversMs), report: () => ({ watchdog: "fed" }) },
      readFeed: () => ({ bootId: "b1", killMs: 500, stopMs: 1_000, pollMs: 100, deadline, guests: [] }),
      killTools: () => false,
      unrecordedGuests: () => [],
      hasTools: () => hasTools,
      writeHeartbeat: () => {},
      log: () => {},
    },
    { bootId: "b1", guests: [], withoutDisks: [], frozen: [], degraded: [] },
  );
  await runner.stop();
  expect(verdicts.at(-1)).toBe(hasTools ? undefined : 60_000);
});
