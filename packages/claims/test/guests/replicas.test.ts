import { expect, test } from "vitest";
import { type RecordedReplicas, type ReplicaContext, Replicas } from "../../src/replicas.ts";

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
