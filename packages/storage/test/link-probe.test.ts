import { expect, test } from "vitest";
import { ownLoopback } from "../../../test/support/loopback.ts";
import { probeLink } from "../src/volumes/link-probe.ts";

test("a link works if both ends probe it, and not if one end is silent", async () => {
  const [a, b] = [ownLoopback(), ownLoopback()];
  expect(await Promise.all([probeLink(a, b, 7_400), probeLink(b, a, 7_400)])).toEqual([true, true]);
  expect(await probeLink(a, b, 7_400, 300)).toBe(false);
});
