import { expect, test } from "vitest";
import { resettingHost } from "../../src/operations/commands/reset-quorum.ts";

test("another host's reset of the quorum counts while it is recent, unless that host is dead too", () => {
  const journals = new Map([["h2", [{ id: 1, atMs: 0, level: "alarm", code: "QUORUM_RESET", text: "" } as const]]]);
  expect(resettingHost({ journals, wallClockMs: 10_000 }, ["h1"])).toBe("h2");
  expect(resettingHost({ journals, wallClockMs: 10_000 }, ["h1", "h2"])).toBeUndefined();
  expect(resettingHost({ journals, wallClockMs: 3_600_000 }, ["h1"])).toBeUndefined();
});
