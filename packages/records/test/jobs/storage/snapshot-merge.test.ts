import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { expect, test } from "vitest";
import {
  type MergeIntent,
  type MergePorts,
  mergeSnapshot,
  recoverMerge,
} from "../../../src/jobs/storage/snapshot-merge.ts";
import type { GuestPlace, JobOverlay, Recovered } from "../../../src/jobs/storage/snapshot-ports.ts";
import { drive, effect, finish, interruptEverywhere, OverlayWorld, overlays, port } from "./snapshot-world.ts";

/** The overlay of the disk `a` is its top image. That of `b` is below a later one. */
function merging(place: GuestPlace = "running") {
  const intent: MergeIntent = { overlays, hasBegun: false, released: [] };
  const world = Object.assign(new OverlayWorld(), { intent, place, fault: "" });
  for (const path of ["/vm/a.s", "/vm/b.s"]) world.files.set(path, { blocks: { 1: 7 }, modifiedMs: 0 });
  world.files.set("/vm/top", { blocks: {}, modifiedMs: 0 });
  world.written[1] = 7;
  world.live = { a: ["/vm/a.s", "/vm/a"], b: ["/vm/top", "/vm/b.s", "/vm/b"] };
  Object.assign(world, { next: { ...world.live }, snapshot: "complete" });
  world.recorded = world.state();
  const commits = new Map<string, { isTop: boolean }>();
  const isLost = (path: string) => world.fault === `lost ${path}` || world.fault === `lost unnoticed ${path}`;
  const complete = ({ target, path, base }: JobOverlay) => {
    if (!isLost(path)) world.write(base, world.image(path).blocks);
    world.live[target] = world.next[target] = world.live[target]?.filter((each) => each !== path) ?? [];
    if (world.fault !== "not deleted" && commits.get(path)?.isTop) world.files.delete(path);
    assert(commits.delete(path));
  };
  const move = (from: string, to: string) => world.files.set(to, world.image(from)).delete(from);
  const ports: MergePorts = {
    ...world.overlayPorts,
    save: effect((saved) => Object.assign(world, { intent: saved })),
    mark: effect((isMerging) => Object.assign(world, { snapshot: isMerging ? "merging" : "complete" })),
    isRecorded: (path) => Object.values(world.recorded.next).flat().includes(path),
    isCommitting: port(({ path }) => commits.has(path)),
    beginCommit: port(({ target, path }, isTop) => {
      if (world.fault === "refused") throw new Error("permission denied");
      assert(!commits.has(path) && world.place === "running" && isTop === (world.live[target]?.[0] === path));
      assert.equal(world.recorded.snapshot, "merging");
      assert.deepEqual(world.recorded.next, world.next);
      commits.set(path, { isTop });
    }),
    awaitCommit: port((overlay) => {
      world.write(overlay.base, isLost(overlay.path) ? {} : world.read([overlay.path, overlay.base]));
      if (world.fault === "full") commits.delete(overlay.path);
      else if (commits.get(overlay.path)?.isTop) return "ready";
      else complete(overlay);
      return "ended";
    }),
    flushBase: port(({ path }) => world.fault !== `lost ${path}`),
    isInBase: port(({ path, base }) => isDeepStrictEqual(world.read([path, base]), world.read([base]))),
    abortCommit: effect(({ path }) => commits.delete(path)),
    defineWith: effect(({ target, path, base }) => {
      world.next[target] = ["/vm/top", path, base];
    }),
    endProcess: effect(() => {
      assert.deepEqual(world.recorded.next, world.next);
      world.live = { ...world.next };
    }),
    pivot: port(complete),
    setAside: effect(({ path }) => move(path, `${path}.aside`)),
    putBack: effect(({ path }) => world.files.has(`${path}.aside`) && move(`${path}.aside`, path)),
    commitAside: effect(({ path, base }) => {
      assert(world.place === "stopped" && !world.canStart());
      assert.equal(world.recorded.snapshot, "merging");
      world.write(base, world.image(`${path}.aside`).blocks);
    }),
    removeAside: effect(({ target, path }, above) => {
      assert.equal(above, target === "b" ? "/vm/top" : undefined);
      assert(world.files.delete(`${path}.aside`));
    }),
    defineWithout: effect(({ target, path }) => {
      world.live[target] = world.next[target] = world.next[target]?.filter((each) => each !== path) ?? [];
    }),
    forget: effect(() => Object.assign(world, { snapshot: undefined })),
  };
  return {
    world,
    run: () => mergeSnapshot(ports, intent),
    recover: () => recoverMerge(ports, world.intent),
    tick: () => world.tick(),
    failOver() {
      commits.clear();
      world.failOver();
    },
    check(result: Recovered) {
      world.requireWrites();
      assert.deepEqual(world.recorded, world.state());
      assert.deepEqual(
        [world.snapshot, world.files.size, world.image("/vm/a").blocks[1], commits.size + world.drafts.size],
        result === "done" ? [undefined, 3, 7, 0] : ["complete", 5, 0, 0],
      );
    },
  };
}

function afterFault(fault: string, message: string) {
  const scenario = merging();
  Object.assign(scenario.world, { fault, isCancelled: fault === "cancelled" });
  expect(() => finish(scenario.run())).toThrow(message);
  scenario.world.fault = "";
  return scenario;
}

test.each(["running", "stopped"] as const)(
  "a merge of a %s guest is finished, or leaves the snapshot intact",
  (place) => {
    expect(interruptEverywhere(() => merging(place))).toEqual(["done", "undone"]);
  },
);

test("a merge that QEMU could not finish ends once the guest is stopped", () => {
  const { world, recover, check } = afterFault("full", "free space");
  world.place = "stopped";
  check(finish(recover()));
  expect(world.snapshot).toBeUndefined();
});

test("a guest does not switch to a base whose flush has failed", () => {
  const { world, recover, check } = afterFault("lost /vm/a.s", "free space");
  expect(world.live.a).toEqual(["/vm/a.s", "/vm/a"]);
  check(finish(recover()));
});

test.each(["lost", "lost unnoticed"])("a guest returns to a lower overlay whose data was %s in its merge", (how) => {
  const { world, recover } = afterFault(`${how} /vm/b.s`, "free space");
  for (let times = 0; times < 2; times += 1) {
    expect(finish(recover())).toEqual({ kept: expect.stringContaining("delete the snapshot again") });
    expect([world.live.b, world.recorded.next.b]).toEqual(Array(2).fill(["/vm/top", "/vm/b.s", "/vm/b"]));
    world.requireWrites();
  }
});

test("qemu-img changes nothing below a guest that has started before its overlay was set aside", () => {
  const { world, run, recover, check } = merging("stopped");
  const start = () => void (world.files.has("/vm/a.s.aside") && Object.assign(world, { place: "running" }));
  expect(() => finish(run(), start)).toThrow("started meanwhile");
  finish(recover());
  check("undone");
});

test.each([
  ["cancelled", "cancelled", "undone"],
  ["refused", "permission denied", "undone"],
  ["full", "free space", "done"],
] as const)("a merge with the fault %s reports '%s', and is then %s", (fault, message, result) => {
  const { recover, check } = afterFault(fault, message);
  expect(finish(recover())).toBe(result);
  check(result);
});

test.each([
  [{ place: "elsewhere" }, "`berth start db`"],
  [{ isMounted: false }, "not mounted"],
])("a merge waits with %o", (change, message) => {
  const { world, recover } = afterFault("full", "free space");
  Object.assign(world, change);
  expect(() => finish(recover())).toThrow(message);
});

test("only the guest's host takes back the mark of a merge that has not begun", () => {
  const { world, recover } = afterFault("cancelled", "cancelled");
  world.place = "elsewhere";
  expect(() => finish(recover())).toThrow("`berth start db`");
});

test("an overlay that libvirt has not deleted is removed, and so is a draft", () => {
  const { world, run, check } = merging();
  world.drafts.add("/vm/a.s");
  world.fault = "not deleted";
  finish(run());
  check("done");
});

test("an overlay that vanished before its commit was complete is not replaced with an empty one", () => {
  const { world, recover, failOver } = afterFault("full", "free space");
  world.files.delete("/vm/a.s");
  failOver();
  expect(() => finish(recover())).toThrow();
  expect(world.canStart()).toBe(false);
});

test("the recovery names the overlay that it may not replace", () => {
  const { world, run, recover, failOver } = merging();
  drive(run(), () => !world.files.has("/vm/a.s"));
  failOver();
  world.mayCreate = false;
  expect(() => finish(recover())).toThrow("create /vm/a.s as an empty overlay on /vm/a");
});

test.each([
  ["detached", ["/vm/a.s"], []],
  ["moved to its base", [], ["/vm/a"]],
])("the unmerged overlay of a disk that an operator has %s is kept", (_, released, chain) => {
  const { world, recover } = afterFault("full", "free space");
  Object.assign(world, { intent: { ...world.intent, released }, live: { ...world.live, a: chain } });
  finish(recover());
  expect(world.files.has("/vm/a.s")).toBe(true);
});
