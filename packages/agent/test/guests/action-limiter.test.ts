import { expect, onTestFinished, test, vi } from "vitest";
import { ActionLimiter, laneSlots } from "../../src/guests/action-limiter.ts";

test.each([
  [500, 12],
  [20_000, 3],
])("launches of %i ms let %i starts be under way, of which three launch at a time", async (launchMs, starts) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const limiter = new ActionLimiter({ ...laneSlots, starts: 3 });
  const [now, most] = [
    { starts: 0, launches: 0 },
    { starts: 0, launches: 0 },
  ];
  const counted = (what: keyof typeof now, work: () => Promise<void>) => async () => {
    most[what] = Math.max(most[what], ++now[what]);
    await work();
    now[what] -= 1;
  };
  const launch = counted("launches", () => new Promise((resolve) => setTimeout(resolve, launchMs)));
  const start = counted("starts", () => limiter.launch(launch));
  await Promise.all([...Array.from({ length: 40 }, () => limiter.run("starts", start)), vi.runAllTimersAsync()]);
  expect(most).toEqual({ starts, launches: 3 });
});
