import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import type { Recovered } from "../../../src/jobs/storage/snapshot-ports.ts";
import {
  type GuestProcess,
  type RevertIntent,
  type RevertPorts,
  recoverRevert,
  revertRunning,
  revertStopped,
} from "../../../src/jobs/storage/snapshot-revert.ts";
import { immediately } from "../../../src/task.ts";
import { directory, drive, effect, finish, interruptEverywhere, port, Storage } from "./snapshot-world.ts";

const barrier = "/vm/barrier";
const seen = { inode: "1", bytes: 1, modifiedMs: 0 };
const images = ["/vm/a", "/vm/b"].map((path) => ({ path, aside: `${path}.job/image`, directory, seen }));

/** After a failover, a host that knows nothing of the job starts the guest as soon as the storage allows it. */
function reverting(hasMemory: boolean, change: Partial<RevertIntent> = {}) {
  const planned: RevertIntent = {
    phase: "planned",
    images,
    hasMemory,
    isEncrypted: false,
    ...(hasMemory && { barrier }),
    ...change,
  };
  const world = Object.assign(new Storage(), {
    intent: planned,
    process: (hasMemory ? "original" : "ended") as GuestProcess,
    runner: 0,
    isPaused: false,
    isClockSet: false,
    isCurrent: false,
    isOpen: false,
    checkpoints: "present",
    directories: new Set<string>(),
  });
  const set = effect((changed: Partial<typeof world>) => Object.assign(world, changed));
  const require = (condition: boolean, problem: string) => {
    if (!condition) throw new Error(problem);
  };
  const revert = (path: string) => {
    world.write(path, { 0: 1 });
    assert.deepEqual([world.process, world.checkpoints], ["ended", "recorded"]);
  };
  const reverted = () => images.filter(({ path }) => world.image(path).blocks[0] === 1).length;
  const ports = (runner = world.runner): RevertPorts => ({
    ...world.common,
    save: port((intent) => {
      require(runner === world.runner, "another host has the job");
      world.intent = intent;
    }),
    createDirectory: effect(({ aside }) => world.directories.add(aside)),
    removeDirectory: port(({ aside }) => {
      require(!world.files.has(aside), "not empty");
      world.directories.delete(aside);
    }),
    rename: port((from, to) => {
      require(world.directories.has(from) || world.directories.has(to), "no such directory");
      world.files.set(to, world.image(from)).delete(from);
    }),
    requireExclusive: port(() => require(!world.isOpen, "locked")),
    apply: port(({ aside }) => {
      revert(aside);
      assert.equal(world.intent.phase, "applying");
    }),
    forgetCheckpoints: effect(() => world.checkpoints === "present" && Object.assign(world, { checkpoints: "gone" })),
    record: effect(() => world.checkpoints === "gone" && Object.assign(world, { checkpoints: "recorded" })),
    restoreMetadata: port(() => {
      require(runner === 0, "no such domain");
      world.isCurrent = true;
    }),
    raiseBarrier: port((path, { aside }) => {
      require(world.directories.has(aside), "no such directory");
      world.files.set(path, { blocks: {}, modifiedMs: 0 });
    }),
    process: port(() => world.process),
    pause: effect(() => Object.assign(world, { isPaused: runner === world.runner })),
    *load() {
      require(runner === world.runner, "the hook refuses the start");
      assert(world.isPaused);
      yield* set({ process: "ended", isPaused: false });
      for (const { path } of images) yield* immediately(() => revert(path));
      yield* set({ process: "replaced", isPaused: true, isCurrent: true });
    },
    resume: port(() => {
      assert(hasMemory && !world.files.has(barrier));
      world.isPaused = false;
    }),
    setClock: () => set({ isClockSet: !world.isPaused }),
  });
  return {
    world,
    run: () => (hasMemory ? revertRunning : revertStopped)(ports(), planned),
    recover: () => recoverRevert(ports(), world.intent),
    tick() {
      if (world.runner === 0 || world.files.has(barrier) || !images.every(({ path }) => world.files.has(path))) return;
      assert.notEqual(reverted(), 1);
      world.process = "moved";
    },
    failOver() {
      Object.assign(
        world,
        { runner: world.runner + 1, isPaused: false },
        world.process !== "moved" && { process: "ended" },
      );
    },
    check(result: Recovered) {
      const state = [reverted(), world.files.size, world.directories.size, world.isPaused];
      assert.deepEqual(state, [result === "done" ? 2 : 0, 2, 0, false]);
      if (world.runner === 0 && (world.process === "replaced" || !hasMemory)) assert.equal(world.isClockSet, hasMemory);
      if (result === "done") assert(world.isCurrent || world.warnings.some((text) => text.includes("as current")));
    },
  };
}

describe.each([
  ["a stopped guest", false],
  ["a guest with its memory", true],
])("the revert of %s", (_, hasMemory) => {
  test("changes all disks or none, and the guest starts on neither a mixture nor a state that is reverted later", () => {
    expect(interruptEverywhere(() => reverting(hasMemory))).toEqual(["done", "undone"]);
  });

  test("is undone when it is cancelled", () => {
    const { world, run, recover, check } = reverting(hasMemory);
    world.isCancelled = true;
    expect(() => finish(run())).toThrow("cancelled");
    check(finish(recover()));
    expect(world.checkpoints).toBe("present");
  });

  test("changes no image on a host that continues after another has recovered the job", () => {
    for (let at = 0, result: Recovered | undefined = "done"; result !== undefined; at += 1) {
      const { world, run, recover, failOver, tick, check } = reverting(hasMemory);
      result = undefined;
      drive(run(), (point) => {
        if (point !== at) return false;
        // The dead-man ends a QEMU that is loading the snapshot.
        const isFenced = world.intent.phase === "loading";
        failOver();
        result = finish(recover(), tick);
        return isFenced;
      });
      // The late host can leave an empty directory.
      world.directories.clear();
      check(result ?? "done");
    }
  });
});

test("a stopped guest is not reverted if it was started after the plan", () => {
  const [written, open] = [reverting(false), reverting(false)];
  written.world.write("/vm/b", {});
  open.world.isOpen = true;
  for (const { run, recover, check } of [written, open]) {
    expect(() => finish(run())).toThrow(/written meanwhile|locked/);
    expect(finish(recover())).toBe("undone");
    check("undone");
  }
});

test("a revert does not continue after an operator has moved an image back", () => {
  const { world, run, recover } = reverting(false);
  drive(run(), () => world.intent.phase === "applying");
  world.files.set("/vm/b", world.image("/vm/b.job/image")).delete("/vm/b.job/image");
  expect(() => finish(recover())).toThrow("move it back");
});

test("the barrier of a loaded guest is removed even without a quorum", () => {
  const { world, run } = reverting(true);
  const loseQuorum = () => {
    if (world.process === "replaced") world.runner = 1;
  };
  expect(() => finish(run(), loseQuorum)).toThrow("another host has the job");
  expect(world.files.has(barrier)).toBe(false);
});

describe("an interrupted load", () => {
  function interrupted(intent: Partial<RevertIntent>, state: object) {
    const scenario = reverting(true, intent);
    drive(scenario.run(), () => scenario.world.process === "ended");
    Object.assign(scenario.world, state);
    return scenario;
  }

  test("restores the disks alone, and says so", () => {
    const { world, recover } = interrupted({}, {});
    expect(finish(recover())).toBe("done");
    expect(world).toMatchObject({ warnings: [expect.stringContaining("only its disks")], isClockSet: false });
  });

  test.each([
    ["its host may still continue the guest", {}, { process: "unknown" }, "host is back"],
    ["the share is not mounted", {}, { isMounted: false }, "not mounted"],
    ["the images need a key", { isEncrypted: true }, {}, `then remove ${barrier}`],
  ])("keeps the barrier and waits if %s", (_, intent, state, message) => {
    const { world, recover } = interrupted(intent, state);
    expect(() => finish(recover())).toThrow(message);
    expect([...world.files.keys()]).toEqual(["/vm/a", "/vm/b", barrier]);
  });

  test.each([
    ["it had no barrier", { barrier: undefined }, {}],
    ["a host has started the guest despite the barrier", {}, { process: "moved" }],
  ])("is not repeated if %s", (_, intent, state) => {
    const { recover, check } = interrupted(intent, state);
    expect(finish(recover())).toEqual({ kept: expect.stringContaining("berth snapshot revert db") });
    check("undone");
  });
});
