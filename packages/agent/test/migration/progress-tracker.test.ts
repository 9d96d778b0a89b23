import { expect, it } from "vitest";
import { ProgressTracker } from "../../src/migration/source/progress-tracker.ts";

const none = { total: 0, left: 0, sent: 0 };
const having = (sent: number) => ({ memory: { total: 1_000, left: 500, sent }, disks: none, throttlePercent: 0 });

it("a migration's speed is averaged over its last seconds", () => {
  const tracker = new ProgressTracker();
  tracker.read(having(0), 0);
  tracker.read(having(9_000), 10_000);
  expect(tracker.read(having(9_200), 12_000)).toMatchObject({ item: { bytes_per_second: 100 }, hopeless: undefined });
});

it("a migration is abandoned if it transfers nothing or never converges", () => {
  const tracker = new ProgressTracker();
  expect([100_000, 159_000].map((atMs) => tracker.read(having(5), atMs).hopeless)).toEqual([undefined, undefined]);
  expect(tracker.read(having(5), 160_000).hopeless).toContain("no data was transferred");
  expect(tracker.read(having(31_000), 161_000).hopeless).toContain("--post-copy-after");
});
