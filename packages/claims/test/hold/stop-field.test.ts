import { expect, test } from "vitest";
import { stateVersionOf } from "../../src/base/state-version.ts";
import { resourceHolder } from "../../src/claimant/resource-claims.ts";
import { stopOf, withoutStop, withStop } from "../../src/formats/stop-field.ts";
import { runName, unfencedOf } from "../../src/formats/unfenced.ts";

const runId = "h1/7/1\th2@3\t#4.5.h1@0";
const order = { guest: "g", serial: 1_800_000_000_000, by: "ann.b@example" };

test.each([{}, { remainingMs: 0 }, { remainingMs: 60_000 }])(
  "an order with %j leaves the other fields intact",
  (end) => {
    const written = withStop(runId, { ...order, ...end }, 40);
    expect(stopOf("g", `${written}\twaits`)).toEqual({ ...order, ...end });
    expect(withoutStop(written)).toBe(runId);
    expect([runName(written), unfencedOf(written)]).toEqual(["h1/7/1", [{ host: "h2", inc: 3 }]]);
    expect(stateVersionOf(written)).toEqual({ epoch: 4, serial: 5, host: "h1" });
  },
);

test("the format is fixed, and a stop with less than a millisecond left is still in force", () => {
  expect(withStop("", { guest: "g", serial: 9, by: "ann", remainingMs: 0.2 }, 40)).toBe("\t!1.9.1.ann@0");
  expect([stopOf("g", runId), withStop(runId, undefined, 40)]).toEqual([undefined, runId]);
});

test("an operator's name adds no field, and is cut between characters", () => {
  const written = withStop(runId, { ...order, by: "a\tb\nc😀😀" }, 8);
  expect(stopOf("g", written)?.by).toBe("a b c😀 ");
  expect(resourceHolder({ owner: "h1", inc: 1, epoch: 1, runId: written })).toBeUndefined();
});

test.each([
  [489, "an"],
  [491, ""],
  [492, undefined],
])("a run id of %i characters stays within 512", (length, by) => {
  const written = withStop("r".repeat(length), order, 40);
  expect(stopOf("g", written)?.by).toBe(by);
  expect(written.length).toBeLessThanOrEqual(512);
});
