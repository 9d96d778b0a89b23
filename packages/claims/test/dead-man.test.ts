import { describe, expect, test } from "vitest";
import type { FrozenState } from "../src/dead-man/boundary.ts";
import { clock, feed, guest, process, World } from "./dead-man-world.ts";

test("nothing is done before the deadline, and the watchdog is fed", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  expect(w.poll(4_999)).toBe(true);
  expect(w.log).toEqual([]);
});

test("at the deadline every protected guest is suspended, and then lets go of its disks", () => {
  const w = new World(feed(5_000, [guest("a"), guest("b")]), 1_000);
  w.poll(5_000);
  expect(w.log).toEqual(["5000 suspend a", "5000 let-go a", "5000 suspend b", "5000 let-go b"]);
  expect(w.notes).toContain("DISK_LET_GO a: paused, and its disks are released for failover");
});

test("the deadline has passed when the monotonic clock alone says so, and when boot-time alone does", () => {
  const mono = new World(feed(5_000, [guest("a")]), 1_000);
  mono.poll(2_000, 5_000);
  expect(mono.log[0]).toBe("2000 suspend a");
  const boot = new World(feed(5_000, [guest("a")]), 1_000);
  boot.poll(5_000, 2_000);
  expect(boot.log[0]).toBe("5000 suspend a");
});

test("a guest that is suspended and has let go is left alone, even past K", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  expect(w.pass(5_000, 8_000)).toBe(true);
  expect(w.log).toEqual(["5000 suspend a", "5000 let-go a"]);
});

test("a guest that an operator has suspended is suspended all the same: only a return proves that nothing is under way", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.states.set("a", "paused");
  w.pass(5_000, 8_000);
  expect(w.log).toEqual(["5000 suspend a", "5000 let-go a"]);
});

test("a suspend that hangs at the storage: its connections are destroyed, it returns, and nothing is killed", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  // The hypervisor says so before the requests are done.
  w.states.set("a", "paused");
  w.pass(5_000, 5_250);
  expect(w.log).toEqual(["5000 suspend a", "5250 sever a"]);
  w.release();
  expect(w.pass(5_300, 7_000)).toBe(true);
  expect(w.log.slice(2)).toEqual(["5250 let-go a"]);
});

test("at +K1 a paused guest whose suspend has not returned is killed, and what is left of its connections destroyed", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  w.states.set("a", "paused");
  w.pass(5_000, 5_500);
  expect(w.log.filter((line) => line.startsWith("5500"))).toEqual(["5500 sever a", "5500 kill a"]);
  expect(w.log.findIndex((line) => line.includes("kill"))).toBe(w.log.indexOf("5500 kill a"));
});

test("at +K the watchdog is no longer fed while anything is alive, and fed again when it is gone", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  expect(w.pass(5_000, 5_950)).toBe(true);
  expect(w.poll(6_000)).toBe(false);
  w.states.set("a", "off");
  w.poll(6_100);
  expect(w.poll(6_200)).toBe(true);
});

test("a killed guest whose storage this kernel serves is not gone while its requests are under way: the watchdog starves", () => {
  const w = new World(feed(5_000, [guest("a"), guest("b")]), 1_000);
  w.kernelStorage = true;
  w.hanging.add("suspend");
  w.pass(5_000, 5_500);
  w.states.set("a", "off");
  w.states.set("b", "off");
  expect(w.pass(5_550, 5_950)).toBe(true);
  expect(w.poll(6_000)).toBe(false);
  expect(w.pass(6_050, 9_000)).toBe(false);
});

test("a guest that cannot let go of its disks is killed at +K1: it could else start nowhere", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.locksFast = true;
  w.pass(5_000, 5_500);
  expect(w.log.at(-1)).toBe("5500 kill a");
  expect(w.notes).toContain("KILLED a: paused, but it did not release its disks: killed");
});

test("with on_isolated hold it stays in memory, keeps its disks, and says so once", () => {
  const w = new World(feed(5_000, [guest("a", { onIsolated: { kind: "hold" } })]), 1_000);
  w.locksFast = true;
  expect(w.pass(5_000, 9_000)).toBe(true);
  expect(w.log.join()).not.toContain("kill");
  expect(w.notes.filter((note) => note.startsWith("DISK_HELD"))).toHaveLength(1);
  w.locksFast = false;
  w.pass(9_050, 10_000);
  expect(w.notes.at(-1)).toMatch(/^DISK_LET_GO/);
});

test("on_isolated hold spares no guest that may still write", () => {
  const w = new World(feed(5_000, [guest("a", { onIsolated: { kind: "hold" } })]), 1_000);
  w.hanging.add("suspend");
  w.states.set("a", "paused");
  w.pass(5_000, 5_500);
  expect(w.log).toContain("5500 kill a");
});

test("a guest with a resume under way is not stopped by being paused: only its death counts", () => {
  const w = new World(feed(5_000, [guest("a", { resumeInFlight: true })]), 1_000);
  w.states.set("a", "paused");
  w.pass(5_000, 5_500);
  expect(w.log.at(-1)).toBe("5500 kill a");
});

test("a guest that the hypervisor has paused for a work of its own, and will resume, is killed at +K1", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.states.set("a", "unknown");
  w.pass(5_000, 5_500);
  expect(w.log.at(-1)).toBe("5500 kill a");
});

test("at boot the deadline counts as passed: promised guests that run are suspended", () => {
  const w = new World(undefined, 100, ["a"]);
  expect(w.log).toEqual(["100 suspend a", "100 let-go a"]);
});

test("the file of another boot counts for nothing", () => {
  const w = new World(feed(9_000, [guest("a")], "b0"), 100, ["a"], "b1");
  expect(w.log[0]).toBe("100 suspend a");
});

test("a file that cannot be read leaves the last deadline in force", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.poll(1_100);
  w.file = undefined;
  w.poll(4_000);
  expect(w.log).toEqual([]);
  w.poll(5_000);
  expect(w.log[0]).toBe("5000 suspend a");
});

test("a deadline that moves on ends the watch: nothing more is suspended", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  w.poll(5_000);
  w.file = feed(9_000, [guest("a")]);
  w.pass(5_100, 6_000);
  expect(w.log).toEqual(["5000 suspend a"]);
  // An answer from before the new lease says nothing of what runs under it.
  w.poll(9_000);
  w.hanging.clear();
  expect(w.log.at(-1)).toBe("9000 suspend a");
});

test("a suspend that takes effect long after the lease is back is told as the dead-man's own", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  w.poll(5_000);
  w.file = feed(60_000, [guest("a")]);
  w.poll(17_000);
  expect(w.loop.suspendedMs(clock(17_000))).toBe(17_000);
  w.release();
  w.poll(30_000);
  expect(w.loop.suspendedMs(clock(30_000))).toBe(17_000);
});

test("an operator who resumes a guest by hand after the deadline finds it suspended again, and it lets go again", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.pass(5_000, 6_000);
  w.states.set("a", "running");
  w.pass(6_050, 8_000);
  expect(w.log.slice(2).map((line) => line.replace(/^\d+ /, ""))).toEqual(["suspend a", "let-go a"]);
});

test("an operator who resumes it while no suspend returns finds it killed", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.pass(5_000, 6_000);
  w.hanging.add("suspend");
  w.states.set("a", "running");
  w.pass(6_050, 7_100);
  expect(w.log.some((line) => line.endsWith("kill a"))).toBe(true);
});

test("on_isolated down kills as soon as the guest is suspended, pause_then_down after its time", () => {
  const down = new World(feed(5_000, [guest("a", { onIsolated: { kind: "down" } })]), 1_000);
  down.poll(5_000);
  expect(down.log).toEqual(["5000 suspend a", "5000 kill a"]);
  const later = new World(
    feed(5_000, [guest("a", { onIsolated: { kind: "pause-then-down", afterMs: 3_000 } })]),
    1_000,
  );
  later.pass(5_000, 8_000);
  expect(later.log).toEqual(["5000 suspend a", "5000 let-go a", "8000 kill a"]);
});

test("a guest that is listed only after the deadline gets its own time to be suspended before it is killed", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.pass(5_000, 5_100);
  w.file = feed(5_000, [guest("a"), guest("b")]);
  w.states.set("b", "running");
  w.hanging.add("suspend");
  expect(w.poll(9_000)).toBe(true);
  expect(w.log.at(-1)).toBe("9000 suspend b");
  w.poll(9_500);
  expect(w.log).toContain("9500 kill b");
});

test("it goes on with what it knows when the agent never writes again", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  w.poll(5_000);
  w.poll(5_600);
  expect(w.log).toContain("5600 kill a");
});

describe("an owned guest whose suspend does not return", () => {
  const owned = guest("a", { owned: true });
  const responds = (holdsLocks: boolean): FrozenState => ({ kind: "frozen", storage: "responds", holdsLocks });
  const ends = (w: World) => w.log.filter((line) => /kill|thaw/.test(line));

  function hung(listed = owned): World {
    const w = new World(feed(5_000, [listed]), 1_000);
    w.hanging.add("suspend");
    return w;
  }

  test("is frozen at +K1, loses its connections again once that is confirmed, and is then left alone", () => {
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

  test("is killed before +K if the freeze takes no effect, and the watchdog starves while it lives", () => {
    const w = hung();
    w.frozen = { kind: "executing" };
    w.pass(5_000, 5_950);
    expect(ends(w)[0]).toBe("5650 kill a");
    expect(w.poll(6_000)).toBe(false);
  });

  test("starves the watchdog, frozen or not, if the kernel has its writes", () => {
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
  ])("is never thawed if it is %s, and killed only when nothing waits in the kernel", (_, guests) => {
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

  test("that waits for a replica is kept while it is owned, and then killed: only that ends its wait", () => {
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

  test("stays frozen without locks, and with on_isolated hold", () => {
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

  test("is thawed by the next dead-man, which calls the hypervisor no more", () => {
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

test("an idle guest that cannot release its disks because its storage is away is frozen, and the host is not reset", () => {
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

describe("a guest that its agent gives up for a lost store", () => {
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

  test("is never thawed once that was reported, also if the request is withdrawn or the dead-man restarts", () => {
    const w = surrendered();
    w.file = feed(60_000, [owned]);
    w.frozen = responds;
    w.pass(1_250, 5_000);
    const next = new World(w.file, 5_000, [], "b1", w.machine.frozen);
    next.frozen = responds;
    next.pass(5_050, 9_000);
    expect([ends(w), ends(next)]).toEqual([[], []]);
  });

  test("is killed when its claim is released and its storage responds, and is reported until it has gone", () => {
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

  test("is neither reported nor killed while the freeze takes no effect, and continues if the request is withdrawn", () => {
    const w = new World(feed(60_000, [requested]), 1_000);
    w.frozen = { kind: "executing" };
    w.pass(1_050, 5_000);
    expect(w.machine.frozen).toEqual([{ guest: "a", process, drained: false }]);
    w.file = feed(60_000, [owned]);
    w.pass(5_050, 6_000);
    expect(ends(w)).toEqual(["thaw"]);
  });
});
