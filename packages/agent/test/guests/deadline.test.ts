import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { withDeadline } from "../../src/guests/deadline.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] }));
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test.each([
  ["a responsive process", 250, 5_000, 5_000],
  ["a process whose event loop iterations take a second", 1_000, 5_000, 20_000],
  ["a process that hardly runs", 10_000, 5_000, 30_000],
  ["a guest start, however slow the event loop is", 5_000, 55_000, 55_000],
])("withDeadline extends the hypervisor timeout within bounds for %s", async (_who, turnMs, deadlineMs, expectedMs) => {
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const ended = withDeadline(new Promise(() => {}), deadlineMs, "no answer").catch(({ code }) => code);
  while (vi.getTimerCount() > 0) {
    nowMs += turnMs;
    await vi.advanceTimersToNextTimerAsync();
  }
  expect([await ended, nowMs]).toEqual(["HYPERVISOR_LOST", expectedMs]);
});

test("withDeadline reports its own timeout, and no failure of the work", async () => {
  const onTimeout = vi.fn();
  await withDeadline(Promise.reject(new Error("no answer")), 250, "no answer", onTimeout).catch(() => {});
  expect(onTimeout).not.toHaveBeenCalled();
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  const ended = withDeadline(new Promise(() => {}), 250, "no answer", onTimeout).catch(() => {});
  now.mockReturnValue(60_000);
  await vi.advanceTimersToNextTimerAsync();
  await ended;
  expect(onTimeout).toHaveBeenCalledOnce();
});
