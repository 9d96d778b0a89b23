import { expect, it } from "vitest";
import { AwakeClock } from "../../src/failure-detection/awake-clock.ts";
import { SlowLane } from "../../src/transport/slow-lane.ts";

async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn += 1) await new Promise((resolve) => setImmediate(resolve));
}

function lane(isLagging: () => boolean, workMs = 0) {
  const delivered: number[] = [];
  let dropped = 0;
  const slowLane = new SlowLane<number>({
    deliver: (item) => {
      for (const endMs = performance.now() + workMs; performance.now() < endMs; );
      delivered.push(item);
    },
    onDropped: () => {
      dropped += 1;
    },
    isLagging,
  });
  return { lane: slowLane, delivered, dropped: () => dropped };
}

it("delivers queued items asynchronously and in order", async () => {
  const { lane: gossip, delivered } = lane(() => false);
  for (let item = 0; item < 10; item += 1) gossip.take(item);
  expect(delivered).toEqual([]);
  await turns(2);
  expect(delivered).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

it("yields to the event loop between time slices", async () => {
  const { lane: gossip, delivered } = lane(() => false, 60);
  for (let item = 0; item < 6; item += 1) gossip.take(item);
  await turns(1);
  expect(delivered.length).toBeGreaterThan(0);
  expect(delivered.length).toBeLessThan(6);
  await expect.poll(() => delivered.length, { timeout: 5_000 }).toBe(6);
});

it("defers items while the host lags, and drops the oldest when the queue is full", async () => {
  let isLagging = true;
  const { lane: gossip, delivered, dropped } = lane(() => isLagging);
  for (let item = 0; item < 600; item += 1) gossip.take(item);
  await turns(5);
  expect(delivered).toEqual([]);
  expect(dropped()).toBe(88);
  isLagging = false;
  await expect.poll(() => delivered.at(-1)).toBe(599);
  expect(delivered[0]).toBe(88);
});

it("delivers nothing more once it is stopped", async () => {
  const { lane: gossip, delivered } = lane(() => false);
  gossip.take(1);
  gossip.stop();
  await turns(2);
  expect(delivered).toEqual([]);
});

it("a process counts as lagging from its stall until a second afterward", () => {
  let readMs = 0;
  const clock = new AwakeClock(100, () => readMs);
  readMs = 100;
  clock.tick();
  expect(clock.isLagging).toBe(false);
  readMs = 450;
  expect(clock.isLagging).toBe(true);
  clock.tick();
  readMs = 500;
  clock.tick();
  expect(clock.isLagging).toBe(true);
  for (readMs = 600; readMs <= 1_500; readMs += 100) clock.tick();
  expect(clock.isLagging).toBe(false);
});

it("takes a longer slice after a long event loop iteration", async () => {
  const { lane: claims, delivered } = lane(() => false, 6);
  for (let item = 0; item < 3; item += 1) claims.take(item);
  for (const endMs = performance.now() + 500; performance.now() < endMs; );
  await turns(1);
  expect(delivered).toEqual([0, 1, 2]);
});
