import { expect, test } from "vitest";
import { hasNeverRun } from "../../src/start/first-start.ts";

const created = { mode: "quorum", hasNoEarlierCopy: true } as const;
const version = { epoch: 1, serial: 1, host: "h1" };

test("a guest from `berth new` without any record has never run", () => {
  expect(hasNeverRun(created, {}, undefined)).toBe(true);
});

test.each<[string, ...Parameters<typeof hasNeverRun>]>([
  ["it is not promised", undefined, undefined, undefined],
  ["it may be older than records", { mode: "quorum" }, {}, undefined],
  ["it starts without a quorum", { ...created, mode: "gossip" }, {}, undefined],
  ["this host has its record", created, {}, version],
  ["its claim names a record", created, { record: { version, isPending: false } }, undefined],
  ["its register names a record", created, { requiredRecord: version }, undefined],
])("a guest may have run if %s", (_, ...facts) => {
  expect(hasNeverRun(...facts)).toBe(false);
});
