import fc from "fast-check";
import { expect, test } from "vitest";
import { LoadHistory, type Sample } from "../../src/load/load-history.ts";

const sample = (cpus: number): Sample => ({
  cpus_used: cpus,
  memory_used_bytes: 2 ** 30,
  disk_bytes_per_second: Number.NaN,
  iops: 0,
  network_bytes_per_second: 1_000 * cpus,
});

test("a figure that was not measured is null, and a missed minute is a gap", () => {
  const history = new LoadHistory();
  history.add(1, sample(1));
  history.add(3, sample(2));
  expect(history.usage(4, 60)).toEqual({
    minutes: 2,
    cpus_used: 1.5,
    cpus_used_peak: 2,
    memory_used_bytes: 2 ** 30,
    disk_bytes_per_second: null,
    iops: 0,
    network_bytes_per_second: 1_500,
  });
  expect(history.series(4, 4).cpus_used).toEqual([1, null, 2, null]);
  expect(history.usage(4, 1)).toMatchObject({ minutes: 0, cpus_used: null, cpus_used_peak: null });
});

test("the mean and peak of any period are those of a plain list of all samples, to the quarter of an hour", () => {
  const runs = fc.array(
    fc.record({ gap: fc.constantFrom(0, 1, 20, 70, 1_500), length: fc.nat(900), cpus: fc.nat(16) }),
    { maxLength: 6 },
  );
  const periods = fc.oneof(fc.integer({ min: 1, max: 61 }), fc.integer({ min: 1, max: 1_440 }), fc.constant(1_440));
  const property = fc.property(runs, periods, fc.nat(90), (drawn, minutes, idle) => {
    const history = new LoadHistory();
    const all: { minute: number; cpus: number }[] = [];
    let now = 0;
    for (const { gap, length, cpus } of drawn) {
      now += gap;
      for (let step = 0; step < length; step += 1) {
        all.push({ minute: ++now, cpus: cpus + (step % 3) });
        history.add(now, sample(cpus + (step % 3)));
      }
    }
    now += idle;
    const usage = history.usage(now, minutes);
    const within = (period: number) => all.filter(({ minute }) => minute > now - period).length;
    const slack = minutes > 60 ? 29 : 0;
    expect(usage.minutes).toBeGreaterThanOrEqual(within(Math.min(minutes, 1_426)));
    expect(usage.minutes).toBeLessThanOrEqual(within(Math.min(minutes + slack, 1_440)));
    const used = all.slice(all.length - usage.minutes).map(({ cpus }) => cpus);
    expect(usage.cpus_used_peak).toBe(used.length === 0 ? null : Math.max(...used));
    expect(usage.cpus_used ?? 0).toBeCloseTo(used.reduce((sum, each) => sum + each, 0) / (used.length || 1), 2);
  });
  fc.assert(property, { seed: 106, numRuns: 200 });
});
