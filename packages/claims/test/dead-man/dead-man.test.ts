import { expect, test } from "vitest";
import { clock, feed, guest, World } from "./dead-man-world.ts";

test("nothing is done before the deadline, and the watchdog is fed", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  expect(w.poll(4_999)).toBe(true);
  expect(w.log).toEqual([]);
});

test("at the deadline every protected guest is suspended, and then releases its disks", () => {
  const w = new World(feed(5_000, [guest("a"), guest("b")]), 1_000);
  w.poll(5_000);
  expect(w.log).toEqual(["5000 suspend a", "5000 let-go a", "5000 suspend b", "5000 let-go b"]);
  expect(w.notes).toContain("DISK_LET_GO a: paused, and its disks are released for failover");
});

test("the deadline has passed when either the monotonic or the boot-time clock reaches it", () => {
  const mono = new World(feed(5_000, [guest("a")]), 1_000);
  mono.poll(2_000, 5_000);
  expect(mono.log[0]).toBe("2000 suspend a");
  const boot = new World(feed(5_000, [guest("a")]), 1_000);
  boot.poll(5_000, 2_000);
  expect(boot.log[0]).toBe("5000 suspend a");
});

test("a suspended guest that has released its disks is left alone, even past K", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  expect(w.pass(5_000, 8_000)).toBe(true);
  expect(w.log).toEqual(["5000 suspend a", "5000 let-go a"]);
});

test("a manually paused guest is suspended again, because only a returned suspend proves that no I/O is in flight", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.states.set("a", "paused");
  w.pass(5_000, 8_000);
  expect(w.log).toEqual(["5000 suspend a", "5000 let-go a"]);
});

test("destroys the storage connections of a guest whose suspend hangs, and kills nothing once it returns", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  // The hypervisor reports "paused" before the disk requests have completed.
  w.states.set("a", "paused");
  w.pass(5_000, 5_250);
  expect(w.log).toEqual(["5000 suspend a", "5250 sever a"]);
  w.release();
  expect(w.pass(5_300, 7_000)).toBe(true);
  expect(w.log.slice(2)).toEqual(["5250 let-go a"]);
});

test("at +K1 a paused guest whose suspend has not returned is killed, and its remaining connections are destroyed", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  w.states.set("a", "paused");
  w.pass(5_000, 5_500);
  expect(w.log.filter((line) => line.startsWith("5500"))).toEqual(["5500 sever a", "5500 kill a"]);
  expect(w.log.findIndex((line) => line.includes("kill"))).toBe(w.log.indexOf("5500 kill a"));
});

test("at +K the watchdog is no longer fed while a guest is alive, and is fed again once the guest is gone", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  expect(w.pass(5_000, 5_950)).toBe(true);
  expect(w.poll(6_000)).toBe(false);
  w.states.set("a", "off");
  w.poll(6_100);
  expect(w.poll(6_200)).toBe(true);
});

test("the watchdog is not fed after a guest is killed with requests pending in the kernel's storage client", () => {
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

test("a guest that cannot release its disks is killed at +K1, so that it can start elsewhere", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.locksFast = true;
  w.pass(5_000, 5_500);
  expect(w.log.at(-1)).toBe("5500 kill a");
  expect(w.notes).toContain("KILLED a: paused, but it did not release its disks: killed");
});

test("with on_isolated hold, a guest that cannot release its disks stays in memory, which is logged once", () => {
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

test("a paused guest with a resume in flight does not count as stopped, and is killed", () => {
  const w = new World(feed(5_000, [guest("a", { resumeInFlight: true })]), 1_000);
  w.states.set("a", "paused");
  w.pass(5_000, 5_500);
  expect(w.log.at(-1)).toBe("5500 kill a");
});

test("a guest that the hypervisor paused for a job and will resume is killed at +K1", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.states.set("a", "unknown");
  w.pass(5_000, 5_500);
  expect(w.log.at(-1)).toBe("5500 kill a");
});

test("at boot the deadline counts as passed: promised guests that run are suspended", () => {
  const w = new World(undefined, 100, ["a"]);
  expect(w.log).toEqual(["100 suspend a", "100 let-go a"]);
});

test("ignores a dead-man file from another boot", () => {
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

test("suspends nothing more once the deadline has been extended", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  w.poll(5_000);
  w.file = feed(9_000, [guest("a")]);
  w.pass(5_100, 6_000);
  expect(w.log).toEqual(["5000 suspend a"]);
  // A suspend from before the new lease proves nothing about the guest under that lease.
  w.poll(9_000);
  w.hanging.clear();
  expect(w.log.at(-1)).toBe("9000 suspend a");
});

test("a suspend that takes effect long after the lease is back is reported as the dead-man's own", () => {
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

test("a guest resumed manually after the deadline is suspended again and releases its disks again", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.pass(5_000, 6_000);
  w.states.set("a", "running");
  w.pass(6_050, 8_000);
  expect(w.log.slice(2).map((line) => line.replace(/^\d+ /, ""))).toEqual(["suspend a", "let-go a"]);
});

test("a guest resumed manually after the deadline is killed if the new suspend hangs", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.pass(5_000, 6_000);
  w.hanging.add("suspend");
  w.states.set("a", "running");
  w.pass(6_050, 7_100);
  expect(w.log.some((line) => line.endsWith("kill a"))).toBe(true);
});

test("on_isolated down kills a guest as soon as it is suspended, and pause_then_down after its delay", () => {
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

test("enforces the last deadline if the agent never writes its file again", () => {
  const w = new World(feed(5_000, [guest("a")]), 1_000);
  w.hanging.add("suspend");
  w.poll(5_000);
  w.poll(5_600);
  expect(w.log).toContain("5600 kill a");
});
