import fc from "fast-check";
import { expect, test } from "vitest";
import { type Copy, compareCopies, survivor } from "../../src/guests/claiming/survivor-order.ts";
import { rendezvousScore } from "../../src/placement/rendezvous.ts";

const copy: fc.Arbitrary<Copy> = fc.record({
  host: fc.constantFrom("h1", "h2", "h3", "h4"),
  holdsClaim: fc.boolean(),
  classMatch: fc.boolean(),
  startedAtMs: fc.constantFrom(1, 2, 3, Number.POSITIVE_INFINITY),
  epoch: fc.integer({ min: 0, max: 3 }),
});
const keep = fc.constantFrom("longest_running" as const, "newest_epoch" as const);

test("the order that picks the surviving copy is total: every host that sees the same copies keeps the same one", () => {
  fc.assert(
    fc.property(keep, fc.uniqueArray(copy, { selector: (c) => c.host, minLength: 1 }), fc.nat(), (k, copies, seed) => {
      const rotated = copies
        .map((_, i) => copies[(i + seed) % copies.length] ?? copies[0])
        .filter((c) => c !== undefined);
      expect(survivor("g", k, rotated)).toBe(survivor("g", k, copies));
    }),
  );
});

test("the survivor order is transitive", () => {
  fc.assert(
    fc.property(keep, copy, copy, copy, (k, a, b, c) => {
      if (compareCopies("g", k, a, b) <= 0 && compareCopies("g", k, b, c) <= 0)
        expect(compareCopies("g", k, a, c)).toBeLessThanOrEqual(0);
    }),
  );
});

test("the survivor order compares claim, then class, then age, then score", () => {
  const a: Copy = { host: "h1", holdsClaim: true, classMatch: false, startedAtMs: 9, epoch: 0 };
  const b: Copy = { host: "h2", holdsClaim: false, classMatch: true, startedAtMs: 8, epoch: 5 };
  const c: Copy = { host: "h3", holdsClaim: false, classMatch: false, startedAtMs: 1, epoch: 9 };
  expect(survivor("g", "longest_running", [a, b, c])).toBe(a);
  expect(survivor("g", "longest_running", [b, c])).toBe(b);
  const older = { ...b, host: "h4", startedAtMs: 7 };
  expect(survivor("g", "longest_running", [b, older])).toBe(older);
  expect(survivor("g", "newest_epoch", [{ ...b, epoch: 6 }, older])).toMatchObject({ host: "h2" });
  const tied = { ...b, host: "h5" };
  const better = rendezvousScore("h2", "g", 1) > rendezvousScore("h5", "g", 1) ? b : tied;
  expect(survivor("g", "longest_running", [b, tied])).toBe(better);
});
