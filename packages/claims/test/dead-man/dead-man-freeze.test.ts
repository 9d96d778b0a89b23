import { describe, expect, test } from "vitest";
import type { FrozenState } from "../../src/base/dead-man-types.ts";
import { clock, DeadManFixture, feed, guest, process } from "./dead-man-fixture.ts";

describe("an owned guest whose suspend does not return", () => {
  const owned = guest("a", { owned: true });
  const responds = (holdsLocks: boolean): FrozenState => ({ kind: "frozen", storage: "responds", holdsLocks });
  const ends = (fixture: DeadManFixture) => fixture.log.filter((line) => /kill|thaw/.test(line));

  function hung(listed = owned): DeadManFixture {
    const fixture = new DeadManFixture(feed(5_000, [listed]), 1_000);
    fixture.hanging.add("suspend");
    return fixture;
  }

  test("is frozen at the freeze deadline, has its connections destroyed again once the freeze is confirmed, and is then left alone", () => {
    const fixture = hung();
    expect(fixture.advance(5_000, 60_000)).toBe(true);
    expect(fixture.log.slice(-3)).toEqual(["5500 freeze a", "5500 sever a", "5550 sever a"]);
  });

  test("is killed at the freeze deadline if its driver cannot freeze it, or an agent of an earlier release lists it", () => {
    const refused = hung();
    refused.frozen = undefined;
    for (const fixture of [refused, hung(guest("a"))]) {
      fixture.advance(5_000, 5_500);
      expect(ends(fixture)).toEqual(["5500 kill a"]);
    }
  });

  test("is killed before the watchdog deadline if the freeze has no effect, and the watchdog is not fed while it survives", () => {
    const fixture = hung();
    fixture.frozen = { kind: "executing" };
    fixture.advance(5_000, 5_950);
    expect(ends(fixture)[0]).toBe("5650 kill a");
    expect(fixture.poll(6_000)).toBe(false);
  });

  test("stops the watchdog feed, even when frozen, if its writes are pending in the kernel", () => {
    const fixture = hung();
    fixture.kernelStorage = true;
    expect(fixture.advance(5_000, 5_950)).toBe(true);
    expect(fixture.poll(6_000)).toBe(false);
    expect(ends(fixture)).toEqual([]);
  });

  test("is thawed under the next lease once its storage responds, and that pause counts as the dead-man's", () => {
    const fixture = hung();
    fixture.advance(5_000, 6_000);
    fixture.file = feed(60_000, [owned]);
    fixture.release();
    fixture.advance(6_050, 19_950);
    expect(ends(fixture)).toEqual([]);
    fixture.frozen = responds(true);
    fixture.advance(20_000, 21_000);
    expect(ends(fixture)).toEqual(["20050 thaw a"]);
    expect(fixture.loop.suspendedMs(clock(21_000))).toBe(20_050);
  });

  test.each([
    ["no longer owned", [guest("a")]],
    ["no longer listed", []],
  ])("is never thawed if it is %s, and is killed only once it has no requests in the kernel", (_, guests) => {
    const fixture = hung();
    fixture.advance(5_000, 6_000);
    fixture.file = feed(60_000, guests);
    fixture.advance(6_050, 9_950);
    fixture.frozen = { kind: "frozen", storage: "unknown", holdsLocks: false };
    fixture.advance(10_000, 10_950);
    expect(ends(fixture)).toEqual([]);
    fixture.frozen = responds(false);
    fixture.advance(11_000, 12_000);
    expect(ends(fixture)).toEqual(["11000 kill a"]);
  });

  test("is kept while it is owned and waits for a replica, and is killed once it is no longer owned", () => {
    const fixture = hung();
    fixture.frozen = { kind: "frozen", storage: "waits", holdsLocks: false, isOnReplica: true };
    fixture.advance(5_000, 19_950);
    expect(ends(fixture)).toEqual([]);
    fixture.file = feed(60_000, []);
    fixture.advance(20_000, 21_000);
    expect(ends(fixture)).toEqual([expect.stringContaining("kill a")]);
  });

  test("is killed after 5 s if it holds locks on storage that responds", () => {
    const fixture = hung();
    fixture.frozen = responds(true);
    expect(fixture.advance(5_000, 10_550)).toBe(true);
    expect(ends(fixture)).toEqual(["10550 kill a"]);
  });

  test("survives with its locks if the host was only slow and the lease returns", () => {
    const fixture = hung();
    fixture.frozen = responds(true);
    fixture.advance(5_000, 9_000);
    fixture.file = feed(60_000, [owned]);
    fixture.advance(9_050, 20_000);
    expect(ends(fixture)).toEqual(["9050 thaw a"]);
  });

  test("keeps its locks for 5 s after its storage returns, because the lease may follow", () => {
    const fixture = hung();
    fixture.advance(5_000, 10_050);
    fixture.frozen = responds(true);
    fixture.advance(10_100, 15_050);
    expect(ends(fixture)).toEqual(["15050 kill a"]);
  });

  test("stays frozen if it holds no locks, or with on_isolated hold", () => {
    const [unlocked, held] = [hung(), hung({ ...owned, onIsolated: { kind: "hold" } })];
    unlocked.frozen = responds(false);
    held.frozen = responds(true);
    for (const fixture of [unlocked, held]) {
      expect(fixture.advance(5_000, 30_000)).toBe(true);
      expect(ends(fixture)).toEqual([]);
    }
  });

  test("is killed when pause_then_down is due", () => {
    const fixture = hung({ ...owned, onIsolated: { kind: "pause-then-down", afterMs: 3_000 } });
    fixture.frozen = responds(false);
    fixture.advance(5_000, 8_050);
    expect(ends(fixture)).toEqual(["8050 kill a"]);
  });

  test("is frozen again if something else continues it", () => {
    const fixture = hung();
    fixture.advance(5_000, 6_000);
    fixture.frozen = { kind: "executing" };
    fixture.advance(6_050, 6_550);
    expect(fixture.log.filter((line) => line.includes("freeze"))).toEqual(["5500 freeze a", "6550 freeze a"]);
  });

  test("is thawed by a restarted dead-man without further hypervisor calls", () => {
    const before = hung();
    before.advance(5_000, 6_000);
    const fixture = new DeadManFixture(before.file, 7_000, [], "b1", before.machine.frozen);
    fixture.frozen = responds(false);
    expect(fixture.advance(7_050, 8_000)).toBe(true);
    fixture.file = feed(60_000, [owned]);
    fixture.poll(8_050);
    expect(fixture.log).toEqual(["7000 sever a", "8050 thaw a"]);
  });
});

test("an idle guest that cannot release its disks during a storage outage is frozen, and the host is not reset", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a", { owned: true })]), 1_000);
  fixture.kernelStorage = true;
  fixture.hanging.add("let-go");
  expect(fixture.advance(5_000, 30_000)).toBe(true);
  expect(fixture.machine.frozen).toEqual([{ guest: "a", process, drained: true }]);
});

test("a resume in flight cannot wake a frozen guest, so it is not killed", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a", { owned: true, resumeInFlight: true })]), 1_000);
  fixture.frozen = { kind: "frozen", storage: "responds", holdsLocks: false };
  expect(fixture.advance(5_000, 30_000)).toBe(true);
  expect(fixture.log.join()).toContain("5500 freeze a");
  expect(fixture.log.join()).not.toContain("kill");
});

describe("a guest that its agent surrenders for failover because its storage is lost", () => {
  const owned = guest("a", { owned: true });
  const requested = { ...owned, surrender: true } as const;
  const responds: FrozenState = { kind: "frozen", storage: "responds", holdsLocks: false };
  const ends = (fixture: DeadManFixture) =>
    fixture.log.filter((line) => /kill|thaw/.test(line)).map((line) => line.split(" ")[1]);

  function surrendered(): DeadManFixture {
    const fixture = new DeadManFixture(feed(60_000, [requested]), 1_000);
    fixture.advance(1_050, 1_200);
    expect(fixture.machine.frozen).toEqual([{ guest: "a", process, drained: false, surrendered: true }]);
    return fixture;
  }

  test("is frozen under a valid lease, and loses its connections", () => {
    expect(surrendered().log).toEqual(["1000 freeze a", "1050 sever a"]);
  });

  test("is never thawed once reported as surrendered, even if the request is withdrawn or the dead-man restarts", () => {
    const fixture = surrendered();
    fixture.file = feed(60_000, [owned]);
    fixture.frozen = responds;
    fixture.advance(1_250, 5_000);
    const next = new DeadManFixture(fixture.file, 5_000, [], "b1", fixture.machine.frozen);
    next.frozen = responds;
    next.advance(5_050, 9_000);
    expect([ends(fixture), ends(next)]).toEqual([[], []]);
  });

  test("is killed when its claim is released and its storage responds, and is reported until its process exits", () => {
    const fixture = surrendered();
    fixture.file = feed(60_000, [guest("a")]);
    fixture.advance(1_250, 5_000);
    expect(ends(fixture)).toEqual([]);
    fixture.frozen = responds;
    fixture.advance(5_050, 6_000);
    expect(ends(fixture)).toContain("kill");
    expect(fixture.machine.frozen).toMatchObject([{ surrendered: true }]);
    fixture.frozen = undefined;
    fixture.advance(6_050, 7_000);
    expect(fixture.machine.frozen).toEqual([]);
  });

  test("is killed at once if something else continues it", () => {
    const fixture = surrendered();
    fixture.frozen = { kind: "executing" };
    fixture.advance(1_250, 1_700);
    expect(ends(fixture)).toEqual(["kill"]);
  });

  test("is neither reported as surrendered nor killed while the freeze has no effect, and is thawed if the request is withdrawn", () => {
    const fixture = new DeadManFixture(feed(60_000, [requested]), 1_000);
    fixture.frozen = { kind: "executing" };
    fixture.advance(1_050, 5_000);
    expect(fixture.machine.frozen).toEqual([{ guest: "a", process, drained: false }]);
    fixture.file = feed(60_000, [owned]);
    fixture.advance(5_050, 6_000);
    expect(ends(fixture)).toEqual(["thaw"]);
  });
});
