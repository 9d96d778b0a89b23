import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { WallTicks } from "../../src/clock/wall-ticks.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date", "performance"] });
});
afterEach(() => {
  vi.useRealTimers();
});

it("aligns the ticks of timers that started at different times", () => {
  vi.setSystemTime(1_000_037);
  const fired: string[] = [];
  const first = new WallTicks(100, () => fired.push(`first ${Date.now()}`));
  vi.advanceTimersByTime(180);
  const second = new WallTicks(100, () => fired.push(`second ${Date.now()}`));
  vi.advanceTimersByTime(200);
  first.stop();
  second.stop();
  vi.advanceTimersByTime(1_000);
  expect(fired).toEqual([
    "first 1000100",
    "first 1000200",
    "first 1000300",
    "second 1000300",
    "first 1000400",
    "second 1000400",
  ]);
});

it("serves all instances from one system timer", () => {
  vi.setSystemTime(1_000_000);
  const fired: number[] = [];
  const periods = [100, 100, 500, 1_000].map((periodMs) => new WallTicks(periodMs, () => fired.push(Date.now())));
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(1_000);
  expect(vi.getTimerCount()).toBe(1);
  expect(fired.filter((atMs) => atMs === 1_001_000)).toHaveLength(4);
  for (const ticks of periods) ticks.stop();
  expect(vi.getTimerCount()).toBe(0);
});

it("skips a tick whose timer was stopped by another callback due at the same time", () => {
  vi.setSystemTime(1_000_000);
  const fired: string[] = [];
  const first = new WallTicks(100, () => second.stop());
  const second = new WallTicks(100, () => fired.push("second"));
  vi.advanceTimersByTime(300);
  first.stop();
  expect(fired).toEqual([]);
});

it("skips an imminent multiple, so that an early tick is not repeated", () => {
  vi.setSystemTime(1_000_098);
  const fired: number[] = [];
  const ticks = new WallTicks(100, () => fired.push(Date.now()));
  vi.advanceTimersByTime(300);
  ticks.stop();
  expect(fired).toEqual([1_000_200, 1_000_300]);
});

it("lengthens an interval by at most a quarter when the wall clock is set back", () => {
  vi.setSystemTime(1_000_000);
  const fired: number[] = [];
  const ticks = new WallTicks(100, () => fired.push(performance.now()));
  for (const setBackMs of [10, 55, 99, 40_000, 80, 21]) {
    vi.advanceTimersByTime(100);
    vi.setSystemTime(Date.now() - setBackMs);
  }
  vi.advanceTimersByTime(300);
  ticks.stop();
  const pauses = fired.slice(1).map((atMs, index) => atMs - (fired[index] ?? 0));
  expect(Math.max(...pauses)).toBeLessThanOrEqual(125);
});

it("reports zero lateness for a punctual tick", () => {
  vi.setSystemTime(1_000_000);
  const late: number[] = [];
  const ticks = new WallTicks(100, (lateMs) => late.push(lateMs));
  vi.advanceTimersByTime(100);
  expect(ticks.overdueMs).toBe(0);
  ticks.stop();
  expect(late).toEqual([0]);
});
