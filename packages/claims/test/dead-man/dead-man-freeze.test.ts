/** Guests that the dead-man freezes with a signal, where a suspend is not enough. */
import { describe, expect, test } from "vitest";
import type { FrozenState } from "../../src/dead-man/boundary.ts";
import { clock, feed, guest, process, World } from "./dead-man-world.ts";

describe("an owned guest whose suspend does not return", () => {
  const owned = guest("a", { owned: true });
  const responds = (holdsLocks: boolean): FrozenState => ({ kind: "frozen", storage: "responds", holdsLocks });
  const ends = (w: World) => w.log.filter((line) => /kill|thaw/.test(line));

  function hung(listed = owned): World {
    const w = new World(feed(5_000, [listed]), 1_000);
    w.hanging.add("suspend");
    return w;
  }

  test("is frozen at +K1, has its connections destroyed again once the freeze is confirmed, and is then left alone", () => {
    const w = hung();
    expect(w.pass(5_000, 60_000)).toBe(true);
    expect(w.log.slice(-3)).toEqual(["5500 freeze a", "5500 sever a", "5550 sever a"]);
  });

  test("is killed at +K1 if its driver cannot freeze it, or an agent of an earlier release lists it", () => {
    const refused = hung();
    refused.frozen = undefined;
    for (const w of [refused, hung(guest("a"))]) {
      w.pass(5_000, 5_500);
      expect(ends(w)).toEqual(["5500 kill a"]);
    }
  });

  test("is killed before +K if the freeze has no effect, and the watchdog is not fed while it survives", () => {
    const w = hung();
    w.frozen = { kind: "executing" };
    w.pass(5_000, 5_950);
    expect(ends(w)[0]).toBe("5650 kill a");
    expect(w.poll(6_000)).toBe(false);
  });

  test("stops the watchdog feed, even when frozen, if its writes are pending in the kernel", () => {
    const w = hung();
    w.kernelStorage = true;
    expect(w.pass(5_000, 5_950)).toBe(true);
    expect(w.poll(6_000)).toBe(false);
    expect(ends(w)).toEqual([]);
  });

  test("is thawed under the next lease once its storage responds, and that pause counts as the dead-man's", () => {
    const w = hung();
    w.pass(5_000, 6_000);
    w.file = feed(60_000, [owned]);
    w.release();
    w.pass(6_050, 19_950);
    expect(ends(w)).toEqual([]);
    w.frozen = responds(true);
    w.pass(20_000, 21_000);
    expect(ends(w)).toEqual(["20050 thaw a"]);
    expect(w.loop.suspendedMs(clock(21_000))).toBe(20_050);
  });

  test.each([
    ["no longer owned", [guest("a")]],
    ["no longer listed", []],
  ])("is never thawed if it is %s, and is killed only once it has no requests in the kernel", (_, guests) => {
    const w = hung();
    w.pass(5_000, 6_000);
    w.file = feed(60_000, guests);
    w.pass(6_050, 9_950);
    w.frozen = { kind: "frozen", storage: "unknown", holdsLocks: false };
    w.pass(10_000, 10_950);
    expect(ends(w)).toEqual([]);
    w.frozen = responds(false);
    w.pass(11_000, 12_000);
    expect(ends(w)).toEqual(["11000 kill a"]);
  });

  test("is kept while it is owned and waits for a replica, and is killed once it is no longer owned", () => {
    const w = hung();
    w.frozen = { kind: "frozen", storage: "waits", holdsLocks: false, isOnReplica: true };
    w.pass(5_000, 19_950);
    expect(ends(w)).toEqual([]);
    w.file = feed(60_000, []);
    w.pass(20_000, 21_000);
    expect(ends(w)).toEqual([expect.stringContaining("kill a")]);
  });

  test("is killed after 5 s if it holds locks on storage that responds", () => {
    const w = hung();
    w.frozen = responds(true);
    expect(w.pass(5_000, 10_550)).toBe(true);
    expect(ends(w)).toEqual(["10550 kill a"]);
  });

  test("survives with its locks if the host was only slow and the lease returns", () => {
    const w = hung();
    w.frozen = responds(true);
    w.pass(5_000, 9_000);
    w.file = feed(60_000, [owned]);
    w.pass(9_050, 20_000);
    expect(ends(w)).toEqual(["9050 thaw a"]);
  });

  test("keeps its locks for 5 s after its storage returns, because the lease may follow", () => {
    const w = hung();
    w.pass(5_000, 10_050);
    w.frozen = responds(true);
    w.pass(10_100, 15_050);
    expect(ends(w)).toEqual(["15050 kill a"]);
  });

  test("stays frozen if it holds no locks, or with on_isolated hold", () => {
    const [unlocked, held] = [hung(), hung({ ...owned, onIsolated: { kind: "hold" } })];
    unlocked.frozen = responds(false);
    held.frozen = responds(true);
    for (const w of [unlocked, held]) {
      expect(w.pass(5_000, 30_000)).toBe(true);
      expect(ends(w)).toEqual([]);
    }
  });

  test("is killed when pause_then_down is due", () => {
    const w = hung({ ...owned, onIsolated: { kind: "pause-then-down", afterMs: 3_000 } });
    w.frozen = responds(false);
    w.pass(5_000, 8_050);
    expect(ends(w)).toEqual(["8050 kill a"]);
  });

  test("is frozen again if something else continues it", () => {
    const w = hung();
    w.pass(5_000, 6_000);
    w.frozen = { kind: "executing" };
    w.pass(6_050, 6_550);
    expect(w.log.filter((line) => line.includes("freeze"))).toEqual(["5500 freeze a", "6550 freeze a"]);
  });

  test("is thawed by a restarted dead-man without further hypervisor calls", () => {
    const before = hung();
    before.pass(5_000, 6_000);
    const w = new World(before.file, 7_000, [], "b1", before.machine.frozen);
    w.frozen = responds(false);
    expect(w.pass(7_050, 8_000)).toBe(true);
    w.file = feed(60_000, [owned]);
    w.poll(8_050);
    expect(w.log).toEqual(["7000 sever a", "8050 thaw a"]);
  });
});

test("an idle guest that cannot release its disks during a storage outage is frozen, and the host is not reset", () => {
  const w = new World(feed(5_000, [guest("a", { owned: true })]), 1_000);
  w.kernelStorage = true;
  w.hanging.add("let-go");
  expect(w.pass(5_000, 30_000)).toBe(true);
  expect(w.machine.frozen).toEqual([{ guest: "a", process, drained: true }]);
});

test("a resume in flight cannot wake a frozen guest, so it is not killed", () => {
  const w = new World(feed(5_000, [guest("a", { owned: true, resumeInFlight: true })]), 1_000);
  w.frozen = { kind: "frozen", storage: "responds", holdsLocks: false };
  expect(w.pass(5_000, 30_000)).toBe(true);
  expect(w.log.join()).toContain("5500 freeze a");
  expect(w.log.join()).not.toContain("kill");
});

describe("a guest that its agent surrenders because its store is lost", () => {
  const owned = guest("a", { owned: true });
  const requested = { ...owned, surrender: true } as const;
  const responds: FrozenState = { kind: "frozen", storage: "responds", holdsLocks: false };
  const ends = (w: World) => w.log.filter((line) => /kill|thaw/.test(line)).map((line) => line.split(" ")[1]);

  function surrendered(): World {
    const w = new World(feed(60_000, [requested]), 1_000);
    w.pass(1_050, 1_200);
    expect(w.machine.frozen).toEqual([{ guest: "a", process, drained: false, surrendered: true }]);
    return w;
  }

  test("is frozen under a valid lease, and loses its connections", () => {
    expect(surrendered().log).toEqual(["1000 freeze a", "1050 sever a"]);
  });

  test("is never thawed once reported as surrendered, even if the request is withdrawn or the dead-man restarts", () => {
    const w = surrendered();
    w.file = feed(60_000, [owned]);
    w.frozen = responds;
    w.pass(1_250, 5_000);
    const next = new World(w.file, 5_000, [], "b1", w.machine.frozen);
    next.frozen = responds;
    next.pass(5_050, 9_000);
    expect([ends(w), ends(next)]).toEqual([[], []]);
  });

  test("is killed when its claim is released and its storage responds, and is reported until its process exits", () => {
    const w = surrendered();
    w.file = feed(60_000, [guest("a")]);
    w.pass(1_250, 5_000);
    expect(ends(w)).toEqual([]);
    w.frozen = responds;
    w.pass(5_050, 6_000);
    expect(ends(w)).toContain("kill");
    expect(w.machine.frozen).toMatchObject([{ surrendered: true }]);
    w.frozen = undefined;
    w.pass(6_050, 7_000);
    expect(w.machine.frozen).toEqual([]);
  });

  test("is killed at once if something else continues it", () => {
    const w = surrendered();
    w.frozen = { kind: "executing" };
    w.pass(1_250, 1_700);
    expect(ends(w)).toEqual(["kill"]);
  });

  test("is neither reported as surrendered nor killed while the freeze has no effect, and is thawed if the request is withdrawn", () => {
    const w = new World(feed(60_000, [requested]), 1_000);
    w.frozen = { kind: "executing" };
    w.pass(1_050, 5_000);
    expect(w.machine.frozen).toEqual([{ guest: "a", process, drained: false }]);
    w.file = feed(60_000, [owned]);
    w.pass(5_050, 6_000);
    expect(ends(w)).toEqual(["thaw"]);
  });
});
