import { expect, test } from "vitest";
import { replicaRules } from "../../src/rules/replica-rules.ts";
import { hasSoleReplica, type RecordedReplicas, type ReplicaContext, Replicas } from "../../src/rules/replicas.ts";

const version = { epoch: 3, serial: 7, host: "h1" };
const idle = { isRunning: false, isCleared: false };
const running = { isRunning: true, isCleared: false };
const alone = { isPrimary: false, isUpToDate: true, isPeerInSync: false };
const inSync = { ...alone, isPeerInSync: true };

/** Builds the replica state on `self`, which has h1's record and by default has just claimed the guest after h1. */
function on(self: string, pair: Partial<RecordedReplicas>, more: Partial<ReplicaContext> = {}): Replicas {
  const claim = { owner: self, inc: 1, epoch: 4, runId: "" };
  const view = { owned: true, claim, record: { version, isPending: false } };
  const held = { ...version, replicas: [{ resource: "r", config: 1, ...pair }] };
  return new Replicas({ self, config: { number: 1 }, hasLease: true, view, held, ...more });
}

test("a stale replica is refused, and the refusal names the host with the data", () => {
  expect(on("h2", { only: "h1" }).startObstacle("r", alone)).toBe(
    "its replica on h2 is out of date; the data is on h1",
  );
  expect(on("h2", { only: "h1" }).mark("r", running)).toBeUndefined();
  expect(on("h1", { only: "h1" }).startObstacle("r", alone)).toBeUndefined();
  expect(on("h2", {}).startObstacle("r", alone)).toBeUndefined();
});

test("a replica without a record starts only in sync with its peer", () => {
  const first = on("h1", {}, { held: undefined });
  expect(first.startObstacle("r", alone)).toContain("may be out of date");
  expect(first.startObstacle("r", inSync)).toBeUndefined();
  expect(first.mark("r", idle)).toBeUndefined();
});

test("a stale mark left at the guest's release is cleared by an in-sync promotion, but not by a secondary's view", () => {
  const replicas = on("h2", { only: "h1" });
  expect(replicas.startObstacle("r", inSync)).toBeUndefined();
  expect(replicas.promoted(inSync)).toBe(false);
  expect(replicas.observe("r", inSync, idle)).toBeUndefined();
  const primary = { ...inSync, isPrimary: true };
  expect(replicas.observe("r", primary, { ...idle, isCleared: replicas.promoted(primary) })).toEqual({
    resource: "r",
    config: 1,
  });
  // A replica left primary by a failed migration gets no promotion that would test its link.
  expect(replicas.startObstacle("r", primary)).toContain("out of date");
});

test("no replica state is recorded without a lease", () => {
  expect(on("h2", {}).mark("r", idle)).toEqual({ resource: "r", config: 1, only: "h2" });
  expect(on("h2", {}, { hasLease: false }).mark("r", idle)).toBeUndefined();
});

test("a primary whose own disk fails is marked stale, unless it was the only current replica", () => {
  const diskless = { isPrimary: true, isUpToDate: false, isPeerInSync: true };
  expect(on("h1", {}).observe("r", diskless, running)).toMatchObject({ stale: "h1" });
  expect(on("h1", { only: "h1" }).observe("r", diskless, running)).toBeUndefined();
});

test("a guest that has migrated to this host overrides a stale mark that its source never got confirmed", () => {
  const held = { ...version, serial: 8, replicas: [{ resource: "r", config: 1, only: "h1" }] };
  expect(on("h2", {}, { held }).mark("r", running)).toMatchObject({ only: "h2" });
  expect(on("h2", {}, { held }).mark("r", idle)).toBeUndefined();
});

test("a replica record stays trusted across one ordinary voter change, but not if a quorum reset may have happened since", () => {
  const reset = { deadHosts: [], operator: "root", reason: "" };
  const obstacle = (config: ReplicaContext["config"]) => on("h2", {}, { config }).startObstacle("r", alone);
  expect(obstacle({ number: 2 })).toBeUndefined();
  expect(obstacle({ number: 2, reset })).toContain("may be out of date");
  expect(obstacle({ number: 3 })).toContain("may be out of date");
});

test("only the latest owner's record lets a replica be discarded", () => {
  const discards = (self: string, owner: string | null, epoch: number) =>
    on(self, { only: "h1" }, { view: { owned: false, claim: { owner, inc: 1, epoch, runId: "" } } }).mayDiscard("r");
  expect([discards("h2", "h1", 3), discards("h2", null, 4)]).toEqual([true, true]);
  expect([discards("h1", "h1", 3), discards("h2", "h2", 4), discards("h2", null, 6)]).toEqual([false, false, false]);
});

const own = { epoch: 4, serial: 8, host: "h2" };
const both = { resource: "r", config: 1 };

/** h2 holds the record `held`, and the register has the version `chosen`. */
function holding(held: ReplicaContext["held"], chosen: typeof own | undefined, isPending = false): Replicas {
  const claim = { owner: "h2", inc: 1, epoch: 4, runId: "" };
  const view = { owned: true, claim, ...(chosen && { record: { version: chosen, isPending } }) };
  return on("h2", {}, { held, view });
}

test("only the host that the claim names records replica state", () => {
  const mayRecord = (owned: boolean, owner: string) =>
    on("h2", {}, { view: { owned, claim: { owner, inc: 1, epoch: 4, runId: "" } } }).mayRecord;
  expect([mayRecord(true, "h2"), mayRecord(false, "h2"), mayRecord(true, "h3")]).toEqual([true, false, false]);
  const expired = on("h2", {}, { hasLease: false });
  expect([expired.observe("r", inSync, running), expired.amended([both])]).toEqual([undefined, undefined]);
});

test("a primary without its peer is marked as the only current replica, but a secondary is not", () => {
  expect(on("h2", {}).observe("r", { ...alone, isPrimary: true }, idle)).toEqual({ ...both, only: "h2" });
  expect(on("h2", {}).observe("r", alone, idle)).toBeUndefined();
});

test("a replica whose disk has failed is refused, and its peer is not", () => {
  expect(on("h2", { stale: "h2" }).obstacle("r")).toBe(
    "its replica on h2 is out of date; the data is on the other host of r",
  );
  expect(on("h2", { stale: "h1" }).obstacle("r")).toBeUndefined();
  expect(on("h2", { stale: "h2" }).startObstacle("r", { ...inSync, isUpToDate: false })).toContain("out of date");
});

test("an unverified record names the other host that last had the data, and admits a primary that is in sync", () => {
  const unverified = (only: string) => on("h2", { only, isUnverified: true });
  expect(unverified("h1").obstacle("r")).toMatch(/may be out of date.*; the data was last known on h1$/);
  expect(unverified("h2").obstacle("r")).toMatch(/which replica is current$/);
  expect(unverified("h1").startObstacle("r", { ...inSync, isPrimary: true })).toBeUndefined();
});

test("a mark is confirmed only if it was made under this claim and a majority has its version", () => {
  const replicas = [{ ...both, only: "h2" }];
  const isConfirmed = (held: typeof own, chosen: typeof own, isPending = false) =>
    holding({ ...held, replicas }, chosen, isPending).isConfirmed("r");
  const [earlier, foreign] = [
    { ...own, epoch: 2 },
    { ...own, host: "h1" },
  ];
  expect(isConfirmed(own, own)).toBe(true);
  expect(isConfirmed(own, own, true)).toBe(false);
  expect(isConfirmed(own, { ...own, serial: 7 })).toBe(false);
  expect(isConfirmed(own, { ...own, serial: 9 })).toBe(false);
  expect([isConfirmed(earlier, earlier), isConfirmed(foreign, foreign)]).toEqual([false, false]);
  expect(holding({ ...own, replicas: [both] }, own).isConfirmed("r")).toBe(false);
});

test("the owner does not trust a record that is older than the register's version, or if the register has none", () => {
  const held = { ...version, replicas: [both] };
  expect(holding(held, version).recorded).toEqual([both]);
  expect(holding(held, { ...version, serial: 6 }).recorded).toEqual([both]);
  for (const chosen of [{ ...version, serial: 8 }, undefined])
    expect(holding(held, chosen).recorded).toEqual([{ ...both, isUnverified: true }]);
  expect(on("h2", {}, { view: { owned: false } }).recorded).toEqual([both]);
});

test("a host's own unconfirmed mark of its failed disk stays in force", () => {
  const replicas = [{ ...both, stale: "h2" }];
  expect(holding({ ...own, replicas }, version).recorded).toEqual(replicas);
});

test("a new record is needed for a change, for a new claim, and for a version that the register lacks", () => {
  const held = { ...own, replicas: [both] };
  expect(holding(held, own).amended([both])).toBeUndefined();
  for (const change of [{ only: "h2" }, { stale: "h2" }, { config: 2 }])
    expect(holding(held, own).amended([{ ...both, ...change }])).toEqual([{ ...both, ...change }]);
  expect(on("h2", {}).amended([both])).toEqual([both]);
  expect(holding(held, version).amended([both])).toEqual([both]);
  expect(on("h2", {}).amended([])).toBeUndefined();
});

test("a new record keeps the other resources, unless they are no longer retained", () => {
  const other = { resource: "s", config: 1 };
  expect(on("h2", {}).amended([other])).toEqual([both, other]);
  expect(on("h2", {}).amended([], () => false)).toEqual([]);
});

test("a replica is not discarded on an unverified record, or without a record or a claim", () => {
  const view = { owned: false, claim: { owner: "h1", inc: 1, epoch: 3, runId: "" } };
  expect(on("h2", { stale: "h2" }, { view }).mayDiscard("r")).toBe(true);
  expect(on("h2", { stale: "h2" }, { view }).mayDiscard("s")).toBe(false);
  expect(on("h2", { stale: "h2", isUnverified: true }, { view }).mayDiscard("r")).toBe(false);
  expect(on("h2", { stale: "h2" }, { view: undefined }).mayDiscard("r")).toBe(false);
  expect(on("h2", {}, { view, held: undefined }).mayDiscard("r")).toBe(false);
});

test("a replica is not discarded on the word of an owner that may have been fenced", () => {
  const view = { owned: false, claim: { owner: "h1", inc: 1, epoch: 3, runId: "" } };
  expect(on("h2", { only: "h1" }, { view }).mayDiscard("r")).toBe(true);
  expect(on("h2", { only: "h1" }, { view, hasLease: false }).mayDiscard("r")).toBe(false);
  expect(on("h2", { only: "h1" }, { view: { ...view, isOwnerLate: true } }).mayDiscard("r")).toBe(false);
});

test("only a verified mark that names one host keeps a guest from migrating", () => {
  const migrates = (pair: Partial<RecordedReplicas>) =>
    replicaRules.migrates(hasSoleReplica([both, { ...both, ...pair }]));
  expect([migrates({ only: "h1" }), migrates({}), migrates({ stale: "h1" })]).toEqual([false, true, true]);
  expect([migrates({ only: "h1", isUnverified: true }), hasSoleReplica(undefined)]).toEqual([true, false]);
});
