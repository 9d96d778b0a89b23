import { expect, test } from "vitest";
import { clock, DeadManFixture, feed, guest } from "./dead-man-fixture.ts";

test("nothing is done before the deadline, and the watchdog is fed", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  expect(fixture.poll(4_999)).toBe(true);
  expect(fixture.log).toEqual([]);
});

test("at the deadline every protected guest is suspended, and then releases its disks", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a"), guest("b")]), 1_000);
  fixture.poll(5_000);
  expect(fixture.log).toEqual(["5000 suspend a", "5000 let-go a", "5000 suspend b", "5000 let-go b"]);
  expect(fixture.notes).toContain("DISK_LET_GO a: paused, and its disks are released for failover");
});

test("the deadline has passed when either the monotonic or the boot-time clock reaches it", () => {
  const mono = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  mono.poll(2_000, 5_000);
  expect(mono.log[0]).toBe("2000 suspend a");
  const boot = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  boot.poll(5_000, 2_000);
  expect(boot.log[0]).toBe("5000 suspend a");
});

test("a suspended guest that has released its disks is left alone, even past the watchdog deadline", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  expect(fixture.advance(5_000, 8_000)).toBe(true);
  expect(fixture.log).toEqual(["5000 suspend a", "5000 let-go a"]);
});

test("a manually paused guest is suspended again, because only a returned suspend proves that no I/O is in flight", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.states.set("a", "paused");
  fixture.advance(5_000, 8_000);
  expect(fixture.log).toEqual(["5000 suspend a", "5000 let-go a"]);
});

test("destroys the storage connections of a guest whose suspend hangs, and kills nothing once it returns", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.hanging.add("suspend");
  // The hypervisor reports "paused" before the disk requests have completed.
  fixture.states.set("a", "paused");
  fixture.advance(5_000, 5_250);
  expect(fixture.log).toEqual(["5000 suspend a", "5250 sever a"]);
  fixture.release();
  expect(fixture.advance(5_300, 7_000)).toBe(true);
  expect(fixture.log.slice(2)).toEqual(["5250 let-go a"]);
});

test("at the freeze deadline a paused guest whose suspend has not returned is killed, and its remaining connections are destroyed", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.hanging.add("suspend");
  fixture.states.set("a", "paused");
  fixture.advance(5_000, 5_500);
  expect(fixture.log.filter((line) => line.startsWith("5500"))).toEqual(["5500 sever a", "5500 kill a"]);
  expect(fixture.log.findIndex((line) => line.includes("kill"))).toBe(fixture.log.indexOf("5500 kill a"));
});

test("after its deadline the watchdog is no longer fed while a guest is alive, and is fed again once the guest is gone", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.hanging.add("suspend");
  expect(fixture.advance(5_000, 5_950)).toBe(true);
  expect(fixture.poll(6_000)).toBe(false);
  fixture.states.set("a", "off");
  fixture.poll(6_100);
  expect(fixture.poll(6_200)).toBe(true);
});

test("the watchdog is not fed after a guest is killed with requests pending in the kernel's storage client", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a"), guest("b")]), 1_000);
  fixture.kernelStorage = true;
  fixture.hanging.add("suspend");
  fixture.advance(5_000, 5_500);
  fixture.states.set("a", "off");
  fixture.states.set("b", "off");
  expect(fixture.advance(5_550, 5_950)).toBe(true);
  expect(fixture.poll(6_000)).toBe(false);
  expect(fixture.advance(6_050, 9_000)).toBe(false);
});

test("a guest that cannot release its disks is killed at the freeze deadline, so that it can start elsewhere", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.cannotReleaseLocks = true;
  fixture.advance(5_000, 5_500);
  expect(fixture.log.at(-1)).toBe("5500 kill a");
  expect(fixture.notes).toContain("KILLED a: paused, but it did not release its disks: killed");
});

test("with on_isolated hold, a guest that cannot release its disks stays in memory, which is logged once", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a", { onIsolated: { kind: "hold" } })]), 1_000);
  fixture.cannotReleaseLocks = true;
  expect(fixture.advance(5_000, 9_000)).toBe(true);
  expect(fixture.log.join()).not.toContain("kill");
  expect(fixture.notes.filter((note) => note.startsWith("DISK_HELD"))).toHaveLength(1);
  fixture.cannotReleaseLocks = false;
  fixture.advance(9_050, 10_000);
  expect(fixture.notes.at(-1)).toMatch(/^DISK_LET_GO/);
});

test("on_isolated hold spares no guest that may still write", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a", { onIsolated: { kind: "hold" } })]), 1_000);
  fixture.hanging.add("suspend");
  fixture.states.set("a", "paused");
  fixture.advance(5_000, 5_500);
  expect(fixture.log).toContain("5500 kill a");
});

test("a paused guest with a resume in flight does not count as stopped, and is killed", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a", { resumeInFlight: true })]), 1_000);
  fixture.states.set("a", "paused");
  fixture.advance(5_000, 5_500);
  expect(fixture.log.at(-1)).toBe("5500 kill a");
});

test("a guest that the hypervisor paused for a job and will resume is killed at the freeze deadline", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.states.set("a", "unknown");
  fixture.advance(5_000, 5_500);
  expect(fixture.log.at(-1)).toBe("5500 kill a");
});

test("at boot the deadline counts as passed: promised guests that run are suspended", () => {
  const fixture = new DeadManFixture(undefined, 100, ["a"]);
  expect(fixture.log).toEqual(["100 suspend a", "100 let-go a"]);
});

test("ignores a dead-man file from another boot", () => {
  const fixture = new DeadManFixture(feed(9_000, [guest("a")], "b0"), 100, ["a"], "b1");
  expect(fixture.log[0]).toBe("100 suspend a");
});

test("a file that cannot be read leaves the last deadline in force", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.poll(1_100);
  fixture.file = undefined;
  fixture.poll(4_000);
  expect(fixture.log).toEqual([]);
  fixture.poll(5_000);
  expect(fixture.log[0]).toBe("5000 suspend a");
});

test("suspends nothing more once the deadline has been extended", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.hanging.add("suspend");
  fixture.poll(5_000);
  fixture.file = feed(9_000, [guest("a")]);
  fixture.advance(5_100, 6_000);
  expect(fixture.log).toEqual(["5000 suspend a"]);
  // A suspend from before the new lease proves nothing about the guest under that lease.
  fixture.poll(9_000);
  fixture.hanging.clear();
  expect(fixture.log.at(-1)).toBe("9000 suspend a");
});

test("a suspend that takes effect long after the lease is back is reported as the dead-man's own", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.hanging.add("suspend");
  fixture.poll(5_000);
  fixture.file = feed(60_000, [guest("a")]);
  fixture.poll(17_000);
  expect(fixture.loop.suspendedMs(clock(17_000))).toBe(17_000);
  fixture.release();
  fixture.poll(30_000);
  expect(fixture.loop.suspendedMs(clock(30_000))).toBe(17_000);
});

test("a guest resumed manually after the deadline is suspended again and releases its disks again", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.advance(5_000, 6_000);
  fixture.states.set("a", "running");
  fixture.advance(6_050, 8_000);
  expect(fixture.log.slice(2).map((line) => line.replace(/^\d+ /, ""))).toEqual(["suspend a", "let-go a"]);
});

test("a guest resumed manually after the deadline is killed if the new suspend hangs", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.advance(5_000, 6_000);
  fixture.hanging.add("suspend");
  fixture.states.set("a", "running");
  fixture.advance(6_050, 7_100);
  expect(fixture.log.some((line) => line.endsWith("kill a"))).toBe(true);
});

test("on_isolated down kills a guest as soon as it is suspended, and pause_then_down after its delay", () => {
  const down = new DeadManFixture(feed(5_000, [guest("a", { onIsolated: { kind: "down" } })]), 1_000);
  down.poll(5_000);
  expect(down.log).toEqual(["5000 suspend a", "5000 kill a"]);
  const later = new DeadManFixture(
    feed(5_000, [guest("a", { onIsolated: { kind: "pause-then-down", afterMs: 3_000 } })]),
    1_000,
  );
  later.advance(5_000, 8_000);
  expect(later.log).toEqual(["5000 suspend a", "5000 let-go a", "8000 kill a"]);
});

test("a guest that is listed only after the deadline gets its own time to be suspended before it is killed", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.advance(5_000, 5_100);
  fixture.file = feed(5_000, [guest("a"), guest("b")]);
  fixture.states.set("b", "running");
  fixture.hanging.add("suspend");
  expect(fixture.poll(9_000)).toBe(true);
  expect(fixture.log.at(-1)).toBe("9000 suspend b");
  fixture.poll(9_500);
  expect(fixture.log).toContain("9500 kill b");
});

test("enforces the last deadline if the agent never writes its file again", () => {
  const fixture = new DeadManFixture(feed(5_000, [guest("a")]), 1_000);
  fixture.hanging.add("suspend");
  fixture.poll(5_000);
  fixture.poll(5_600);
  expect(fixture.log).toContain("5600 kill a");
});

test("a manual resume that the dead-man undoes is reported until shortly after the lease is back", () => {
  const guests = [guest("resumed", { staysPaused: true }), guest("paused", { staysPaused: true }), guest("other")];
  const fixture = new DeadManFixture(feed(5_000, guests), 1_000);
  fixture.states.set("resumed", "paused").set("paused", "paused");
  fixture.advance(5_000, 7_000);
  fixture.states.set("resumed", "running").set("other", "running");
  fixture.advance(7_050, 20_000);
  fixture.file = feed(60_000, guests);
  fixture.advance(20_050, 23_000);
  expect([fixture.states.get("resumed"), fixture.machine.undoneResumes]).toEqual(["paused", ["resumed"]]);
  fixture.advance(23_050, 25_000);
  expect(fixture.machine.undoneResumes).toEqual([]);
});

test("a dead-man that starts long after the deadline gives a suspend the usual time", () => {
  const fixture = new DeadManFixture(feed(5_000, []), 60_000);
  fixture.hanging.add("suspend");
  fixture.file = feed(5_000, [guest("a", { owned: true })]);
  fixture.states.set("a", "paused");
  fixture.advance(60_050, 60_200);
  fixture.release();
  expect(fixture.advance(60_250, 70_000)).toBe(true);
  expect(fixture.log).toEqual(["60050 suspend a", "60200 let-go a"]);
});
