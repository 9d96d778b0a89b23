import { expect, test } from "vitest";
import { replicaToRestore, undescribedReplicas } from "../../../src/jobs/storage/replica-repair.ts";

const source = { host: "h1", hasData: true, disk: "UpToDate" };
const blank = { host: "h2", hasData: false, disk: "down" };
const detached = { host: "h2", hasData: true, disk: "Diskless" };

function evidence(pair: object | undefined, { host = "h2", isLatest = true, number = 1 } = {}) {
  const record = pair && { guest: "db", epoch: 3, serial: 7, host, pair: { resource: "v", config: 1, ...pair } };
  return { record, isLatest, config: { number } };
}

test.each([
  ["both replicas are recorded as current", evidence({})],
  ["only the source is recorded as current", evidence({ only: "h1" })],
  ["the voters have changed twice, and the guest ran on the source last", evidence({}, { host: "h1", number: 3 })],
])("any replica is restored if %s", (_when, known) => {
  for (const target of [blank, detached])
    expect(replicaToRestore([source, target], known)).toMatchObject({ source, target });
});

test("a source that has rebooted without its peer counts as complete", () => {
  expect(replicaToRestore([{ ...source, disk: "Consistent" }, blank], evidence({}))?.target).toBe(blank);
});

test("without a record, a blank replica is filled, and existing data needs the operator's word", () => {
  expect(replicaToRestore([source, blank], evidence(undefined))?.target).toBe(blank);
  expect(() => replicaToRestore([source, detached], evidence(undefined))).toThrow("add --from h1");
  expect(replicaToRestore([source, detached], evidence(undefined), "h1")?.target).toBe(detached);
});

test.each([
  ["the record is unverified", evidence({ isUnverified: true }, { host: "h1" })],
  ["the voters have changed twice, and the guest ran on the lost disk last", evidence({}, { number: 3 })],
  ["a newer record may exist", evidence({}, { isLatest: false })],
  ["a record may exist at all", evidence(undefined, { isLatest: false })],
])("even a blank replica needs the operator's word if %s", (_when, known) => {
  for (const from of [undefined, "h2"])
    expect(() => replicaToRestore([source, blank], known, from)).toThrow("add --from h1");
  expect(replicaToRestore([source, blank], known, "h1")?.source).toBe(source);
});

test.each([{ only: "h2" }, { stale: "h1" }, { only: "h2", isUnverified: true }])(
  "a source that is recorded as %o fills nothing, whatever the operator says",
  (pair) => {
    expect(() => replicaToRestore([source, blank], evidence(pair), "h1")).toThrow("berth accept-data db");
  },
);

test.each([{ disk: "Outdated" }, { disk: "Inconsistent" }, { hasData: false }])(
  "a source with %o fills nothing",
  (change) => {
    expect(() => replicaToRestore([blank, { ...source, ...change }], evidence({}), "h1")).toThrow(
      "no replica is complete",
    );
  },
);

test("two attached replicas need no repair", () => {
  expect(replicaToRestore([source, { ...source, host: "h2", disk: "Inconsistent" }], evidence({}))).toBeUndefined();
});

test("a refusal for want of a source shows the state of each replica", () => {
  expect(() => replicaToRestore([{ ...source, disk: "Outdated" }, blank], evidence({}))).toThrow(
    "(h1: Outdated, h2: missing)",
  );
});

test("a record that says nothing about the replicas proves nothing", () => {
  const known = { ...evidence(undefined), record: { guest: "db", epoch: 3, serial: 7, host: "h1" } };
  expect(() => replicaToRestore([source, detached], known)).toThrow("add --from h1");
});

test("a replica whose other host is gone has no source", () => {
  expect(() => replicaToRestore([blank], evidence({}))).toThrow("no replica is complete");
});

test("only a whole replica without a description is attached without proof", () => {
  const reinstalled = { host: "h2", hasData: true, disk: "down" };
  const described = [source, detached].map((replica) => ({ ...replica, resource: {} }));
  expect(undescribedReplicas([...described, blank, reinstalled])).toEqual([reinstalled]);
});
