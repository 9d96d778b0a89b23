import { expect, test } from "vitest";
import { FillingVolumes } from "../../../src/jobs/storage/filling-volumes.ts";
import * as steps from "../../../src/jobs/storage/volume-steps.ts";
import type { Task } from "../../../src/task.ts";

type Effects = Record<string, (argument: never) => unknown>;

/** Runs a task until `limit` of its calls have had their effect, and calls `check` after each. */
function runUpTo<Result>(limit: number, task: (ports: never) => Task<Result>, effects: Effects, check = () => {}) {
  const portOf = (effect: Effects[string]) =>
    function* (argument: never) {
      yield;
      const result = effect(argument);
      check();
      return result;
    };
  const running = task(
    Object.fromEntries(Object.entries(effects).map(([name, each]) => [name, portOf(each)])) as never,
  );
  let next = running.next();
  for (let count = 0; count < limit && !next.done; count += 1) next = running.next();
  return next.done ? next.value : undefined;
}

/** The points at which a task, and then its first recovery, are interrupted. */
const points = [0, 1, 2, 3, 4, 5, 6].flatMap((first) => [0, 1, 2, 3, 4].map((second) => [first, second] as const));
const setter =
  <State extends object>(state: State) =>
  (change: Partial<State>) =>
  () =>
    Object.assign(state, change);

test("a moving guest writes only to its recorded disk, and ends up running on one that exists", () => {
  for (const [first, second] of points) {
    const state = { uses: "old", recorded: "old", isPaused: false, hasNew: false, isMirrored: false };
    const sets = setter(state);
    const effects = {
      mirror: sets({ hasNew: true, isMirrored: true }),
      endMirror: sets({ isMirrored: false }),
      pause: sets({ isPaused: true }),
      resume: sets({ isPaused: false }),
      catchUp: () => true,
      pivot: sets({ uses: "new", isMirrored: false }),
      usesNewVolume: () => state.uses === "new",
      record: () => sets({ recorded: state.uses })(),
      removeNewVolume: sets({ hasNew: false }),
    };
    const check = () => expect(state.isPaused || state.uses === state.recorded).toBe(true);
    runUpTo(first, steps.moveDisk, effects, check);
    if (first === 6) expect(state).toMatchObject({ uses: "new", isPaused: false });
    runUpTo(second, steps.recoverMove, effects, check);
    const hasNew = runUpTo(9, steps.recoverMove, effects, check) === "done";
    expect(state).toMatchObject({ uses: hasNew ? "new" : "old", hasNew, isPaused: false, isMirrored: false });
  }
});

test("a move whose copy does not catch up resumes the guest on its old disk before it fails", () => {
  const calls: string[] = [];
  const effects = Object.fromEntries(
    ["mirror", "endMirror", "pause", "resume", "pivot", "record"].map((name) => [name, () => calls.push(name)]),
  );
  expect(() => runUpTo(9, steps.moveDisk, { ...effects, catchUp: () => false })).toThrow("within 5 s");
  expect(calls).toEqual(["mirror", "pause", "resume"]);
});

test("a snapshot gets its name only if its capture has ended, and leaves no draft", () => {
  for (const [first, second] of points) {
    const state = { stage: "planned" as steps.SnapshotStage, snapshot: "none", isFrozen: true };
    const sets = setter(state);
    const effects = {
      save: (stage: steps.SnapshotStage) => sets({ stage })(),
      capture: sets({ snapshot: "draft" }),
      release: sets({ isFrozen: false }),
      publish: () => state.snapshot === "draft" && sets({ snapshot: "named" })(),
      discard: () => state.snapshot === "draft" && sets({ snapshot: "none" })(),
    };
    const recover = (ports: never) => steps.recoverNativeSnapshot(ports, state.stage);
    runUpTo(first, steps.takeNativeSnapshot, effects);
    if (first === 6) expect(state.snapshot).toBe("named");
    runUpTo(second, recover, effects);
    expect([runUpTo(9, recover, effects), state.snapshot, state.isFrozen]).toEqual(
      first < 2 ? ["undone", "none", false] : ["done", "named", false],
    );
  }
});

test("a revert changes images only while no host can open them", () => {
  for (const [first, second] of points) {
    const state = { stage: "planned" as steps.SnapshotStage, isAside: false, isSafe: false, isReverted: false };
    const sets = setter(state);
    const effects = {
      save: (stage: steps.SnapshotStage) => sets({ stage })(),
      setAside: sets({ isAside: true }),
      requireOff: () => sets({ isSafe: state.isAside })(),
      rollBack: () => expect(sets({ isReverted: true })().isSafe).toBe(true),
      putBack: sets({ isAside: false, isSafe: false }),
    };
    const recover = (ports: never) => steps.recoverNativeRevert(ports, state.stage);
    runUpTo(first, steps.revertNativeSnapshot, effects);
    if (first === 6) expect(state).toMatchObject({ isReverted: true, isAside: false });
    runUpTo(second, recover, effects);
    const isReverted = runUpTo(9, recover, effects) === "done";
    expect(state).toMatchObject({ isReverted, isAside: false });
  }
});

test("the target of a move continues without its peer only if the guest never switches to it", () => {
  const volumes = new FillingVolumes();
  for (const name of ["early", "late"]) volumes.begin(name);
  expect(volumes.fencePeer("early")).toEqual({ kind: "recorded" });
  expect(() => volumes.switchTo("early")).toThrow("lost its other replica");
  volumes.switchTo("late");
  expect(volumes.fencePeer("late")).toMatchObject({ kind: "pending" });
  volumes.end("late");
  expect(volumes.fencePeer("late")).toBeUndefined();
});

test.each([
  [{}, undefined],
  [{ disk: "Inconsistent" }, undefined],
  [{ disk: "Diskless" }, /on h2 is not attached.*pool repair db/],
  [{ hasData: false }, /on h2 is missing/],
  [{ freeBytes: 1_023 }, /group on h2 has .* free/],
])("a growth whose second replica has %o is refused for %s", (change, reason) => {
  const healthy = { host: "h1", hasData: true, disk: "UpToDate", freeBytes: 1_024, neededBytes: 1_024 };
  const obstacle = steps.growthObstacle("db", [healthy, { ...healthy, host: "h2", ...change }]);
  expect(obstacle).toEqual(reason && expect.stringMatching(reason));
});
