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
  let launched = Promise.withResolvers<void>();
  const launch = counted("launches", () => launched.promise);
  const start = counted("starts", () => limiter.launch(launch));
  const all = Array.from({ length: 40 }, () => limiter.run("starts", start));
  while (now.starts > 0) {
    await vi.advanceTimersByTimeAsync(launchMs);
    launched.resolve();
    launched = Promise.withResolvers();
    await vi.advanceTimersByTimeAsync(0);
  }
  await Promise.all(all);
  expect(most).toEqual({ starts, launches: 3 });
});
