import assert from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { createExternal, type ExternalPorts, recoverExternal } from "../../../src/jobs/storage/external-snapshot.ts";
import { type InternalPorts, settleInternal } from "../../../src/jobs/storage/internal-snapshot.ts";
import type { GuestPlace, Recovered } from "../../../src/jobs/storage/snapshot-ports.ts";
import { immediately } from "../../../src/task.ts";
import { effect, finish, interruptEverywhere, OverlayWorld, overlays, port } from "./snapshot-world.ts";

function external(place: GuestPlace = "running") {
  const world = Object.assign(new OverlayWorld(), { place, isFrozen: false, isSwitchMissed: false });
  const ports: ExternalPorts = {
    ...world.overlayPorts,
    defineOn: port((images, some) => {
      for (const { target, path, base } of some) world.next[target] = images === "bases" ? [base] : [path, base];
    }),
    *switchTo(some, files) {
      assert.equal(world.place, "running");
      yield* immediately(() => Object.assign(world, { isFrozen: true }));
      yield* immediately(() => {
        for (const { target, path, base } of some) {
          assert.equal(world.files.has(path), files === "existing");
          if (files === "new") world.files.set(path, { blocks: {}, modifiedMs: world.nowMs });
          world.live[target] = world.next[target] = [path, base];
        }
      });
      yield* ports.thaw();
    },
    thaw: effect(() => Object.assign(world, { isFrozen: false })),
    isWrittenByGuest: port(() => {
      assert.equal(world.place, "running");
      return world.isSwitchMissed;
    }),
    describe: effect(() => Object.assign(world, { snapshot: "complete" })),
  };
  return {
    world,
    run: () => createExternal(ports, overlays),
    recover: () => recoverExternal(ports, overlays),
    tick: () => world.tick(),
    failOver() {
      world.failOver();
      assert(world.canStart());
    },
    check(result: Recovered) {
      world.requireWrites();
      assert.deepEqual(world.recorded, world.state());
      assert.deepEqual(
        [world.snapshot, world.files.size, Object.values(world.next).flat().length, world.isFrozen, world.drafts.size],
        result === "done" ? ["complete", 4, 4, false, 0] : [undefined, 2, 2, false, 0],
      );
      if (world.place === "running") assert.deepEqual(world.live, world.next);
    },
  };
}

describe("an external snapshot", () => {
  test.each(["running", "stopped"] as const)("of a %s guest ends complete or gone, and loses no write", (place) => {
    expect(interruptEverywhere(() => external(place))).toEqual(["done", "undone"]);
  });

  test("is left to libvirt, with a warning, if the agent may not create an overlay", () => {
    const { world, run, check } = external();
    finish(run(), () => {
      world.mayCreate = world.files.size === 2;
    });
    check("done");
    expect(world.warnings).toEqual([expect.stringContaining("can lose writes")]);
  });

  test("is undone when it is cancelled", () => {
    const { world, run, recover } = external();
    world.isCancelled = true;
    expect(() => finish(run())).toThrow("cancelled");
    expect(finish(recover())).toBe("undone");
  });

  test("keeps an overlay that QEMU writes without libvirt's knowledge, also for the next start", () => {
    const { world, recover } = external();
    world.isSwitchMissed = true;
    expect(() => finish(recover())).toThrow("`berth stop db`");
    expect(world.recorded.next).toMatchObject({ a: ["/vm/a.s", "/vm/a"] });
  });

  test("keeps an unused overlay that has writes", () => {
    const { world, recover } = external();
    world.files.set("/vm/a.s", { blocks: { 0: 1 }, modifiedMs: 1 });
    expect(finish(recover())).toEqual({ kept: expect.stringContaining("/vm/a.s") });
    expect(world.files.has("/vm/a.s")).toBe(true);
  });
});

function internal(after: "creation" | "deletion" = "creation") {
  const world = Object.assign(new OverlayWorld(), { isPaused: false, isCurrent: false });
  const containing = new Set(after === "creation" ? [] : overlays.map(({ path }) => path));
  const set = effect((change: Partial<typeof world>) => Object.assign(world, change));
  if (after === "deletion") world.snapshot = world.recorded.snapshot = "complete";
  const ports: InternalPorts = {
    ...world.overlayPorts,
    resume: () => set({ isPaused: false }),
    isComplete: port(() => world.snapshot !== undefined && containing.size === 2),
    erase: effect((path) => containing.delete(path)),
    forget: () => set({ snapshot: undefined }),
    markCurrent: () => set({ isCurrent: true }),
  };
  return {
    world,
    /** The steps of libvirt and the recorder. */
    *run() {
      if (after === "creation") yield* set({ snapshot: "complete", isPaused: true });
      yield* ports.record();
      for (const { path } of overlays)
        yield* immediately(() => containing[after === "creation" ? "add" : "delete"](path));
      yield* set(after === "creation" ? { isPaused: false, isCurrent: true } : { snapshot: undefined });
      yield* ports.record();
    },
    recover: () => settleInternal(ports, overlays, after),
    tick: () => world.tick(),
    failOver: () => world.failOver(),
    check(result: Recovered) {
      const exists = (result === "done") === (after === "creation");
      assert.deepEqual(
        [world.recorded.snapshot, containing.size, world.isPaused, world.isCurrent],
        exists ? ["complete", 2, false, after === "creation"] : [undefined, 0, false, false],
      );
    },
  };
}

test.each(["creation", "deletion"] as const)("an internal snapshot is complete or gone after its %s", (after) => {
  expect(interruptEverywhere(() => internal(after))).toEqual(["done", "undone"]);
});

test.each([
  ["external", external],
  ["internal", internal],
])("the recovery of an %s snapshot waits for the guest and its storage", (_, create) => {
  const { world, recover } = create();
  world.isMounted = false;
  expect(() => finish(recover())).toThrow("not mounted");
  world.place = "elsewhere";
  expect(() => finish(recover())).toThrow("`berth start db`");
});
