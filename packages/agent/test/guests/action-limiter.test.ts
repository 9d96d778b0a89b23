import { expect, onTestFinished, test, vi } from "vitest";
import { ActionLimiter, laneSlots } from "../../src/guests/action-limiter.ts";

test.each([
  { launchMs: 500, idle: 0, limit: 12, starts: 15, launches: 3 },
  { launchMs: 20_000, idle: 0, limit: 12, starts: 3, launches: 3 },
  { launchMs: 3_000, idle: 0.9, limit: 12, starts: 24, launches: 12 },
  { launchMs: 20_000, idle: 0.9, limit: 1, starts: 1, launches: 1 },
])(
  "$launches launches of $launchMs ms run at once if the CPUs' idle share is $idle",
  async ({ launchMs, idle, limit, ...expected }) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const limiter = new ActionLimiter({ ...laneSlots, starts: 3 }, limit, () => () => idle);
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
    const start = counted("starts", () => limiter.launch(0, launch));
    const all = Array.from({ length: 40 }, () => limiter.run("starts", start));
    while (now.starts > 0) {
      await vi.advanceTimersByTimeAsync(launchMs);
      launched.resolve();
      launched = Promise.withResolvers();
      await vi.advanceTimersByTimeAsync(0);
    }
    await Promise.all(all);
    expect(most).toEqual(expected);
  },
);

test("waiting launches keep the order of their requests, whichever was prepared first", async () => {
  const limiter = new ActionLimiter({ ...laneSlots, starts: 1 });
  const order: number[] = [];
  await Promise.all([0, 3, 1, 2].map((rank) => limiter.launch(rank, async () => void order.push(rank))));
  expect(order).toEqual([0, 1, 2, 3]);
});
