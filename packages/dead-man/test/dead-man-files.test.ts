import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Writable } from "node:stream";
import type { DeadManFeed, Now } from "@berth/claims";
import { pollGuests } from "@berth/drivers/libvirt/guest-poll";
import { guestProcess, isAlive, killProcess, processAt } from "@berth/drivers/libvirt/guest-process";
import { describe, expect, it } from "vitest";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { boundedLog } from "../src/dead-man/run-dead-man.ts";
import type { DeadManHeartbeat } from "../src/dead-man-link.ts";
import { deadManPaths, openDeadManLink } from "../src/file-link.ts";
import { replaceTmpfsFile } from "../src/tmpfs-file.ts";

const directory = suiteDirectory();

let runs = 0;
function newRun(): string {
  runs += 1;
  return join(directory, `run${runs}`);
}

const feed: DeadManFeed = {
  bootId: "boot1",
  deadline: { bootMs: 5_000.5, monoMs: 4_000.25 },
  killMs: 500,
  stopMs: 1_000,
  pollMs: 100,
  guests: [{ guest: "wéb", uuid: "u", resumeInFlight: true, onIsolated: { kind: "pause-then-down", afterMs: 9 } }],
};

function at(ms: number, sleptMs = 0): Now {
  return { bootMs: ms + sleptMs, monoMs: ms };
}

function heartbeatOf(more: Partial<DeadManHeartbeat>): DeadManHeartbeat {
  const base = { pid: 7, poll: 1, bootId: "boot1", at: at(1_000), expired: false, libvirtUp: true } as const;
  return { ...base, watchdog: "absent", degraded: [], ...more };
}

describe("the feed file, in which the agent gives the dead-man its deadline and guests", () => {
  it("is read back unchanged, but only within the same boot", () => {
    const runDir = newRun();
    const link = openDeadManLink(runDir, "boot1");
    expect(link.readFeed()).toBeUndefined();
    link.writeFeed(feed);
    expect(link.readFeed()).toEqual(feed);
    expect(openDeadManLink(runDir, "boot2").readFeed()).toBeUndefined();
  });

  it("reads as absent if a byte is corrupted or the file is truncated", () => {
    const runDir = newRun();
    const link = openDeadManLink(runDir, "boot1");
    link.writeFeed(feed);
    const file = deadManPaths(runDir).feed;
    const original = readFileSync(file);
    for (let i = 0; i < original.length - 1; i += 5) {
      const changed = Buffer.from(original);
      changed[i] = (changed[i] ?? 0) ^ 1;
      writeFileSync(file, changed);
      expect(link.readFeed(), `byte ${i}`).toBeUndefined();
      writeFileSync(file, original.subarray(0, i));
      expect(link.readFeed(), `cut at ${i}`).toBeUndefined();
    }
  });

  it("fails with DEAD_MAN_FEED_FAILED and its path if it cannot be written", () => {
    const runDir = newRun();
    const link = openDeadManLink(runDir, "boot1");
    rmSync(runDir, { recursive: true });
    expect(() => link.writeFeed(feed)).toThrow(expect.objectContaining({ code: "DEAD_MAN_FEED_FAILED" }));
    expect(() => link.writeFeed(feed)).toThrow(deadManPaths(runDir).feed);
  });
});

describe("the dead-man's liveness", () => {
  it.each<[string, DeadManHeartbeat, Now, string]>([
    ["alive after a recent poll", heartbeatOf({}), at(1_090), "alive"],
    ["silent if the last poll is old", heartbeatOf({}), at(3_100), "silent"],
    ["absent if the heartbeat is from another boot", heartbeatOf({ bootId: "boot0" }), at(1_090), "absent"],
    [
      "alive if both clocks count the same system suspend",
      heartbeatOf({ at: at(1_000, 60_000) }),
      at(1_090, 60_000),
      "alive",
    ],
    ["silent if the machine was suspended after the last poll", heartbeatOf({}), at(1_090, 60_000), "silent"],
    [
      "a clock mismatch if the heartbeat's time is in the future",
      heartbeatOf({ at: at(9_000) }),
      at(1_090),
      "other-clocks",
    ],
    [
      "a clock mismatch if only the heartbeat's clock counts a suspend",
      heartbeatOf({ at: at(900, 150) }),
      at(1_090),
      "other-clocks",
    ],
  ])("is %s", (_case, heartbeat, now, kind) => {
    const runDir = newRun();
    const link = openDeadManLink(runDir, "boot1");
    expect(link.checkLiveness(() => now)).toEqual({ kind: "absent" });
    replaceTmpfsFile(deadManPaths(runDir).heartbeat, heartbeat);
    expect(link.checkLiveness(() => now).kind).toBe(kind);
  });

  it("is reported alive once per poll, and again after a restart of the dead-man", () => {
    const runDir = newRun();
    const link = openDeadManLink(runDir, "boot1");
    const kinds = [heartbeatOf({}), heartbeatOf({}), heartbeatOf({ poll: 2 }), heartbeatOf({ pid: 8, poll: 1 })].map(
      (heartbeat) => {
        replaceTmpfsFile(deadManPaths(runDir).heartbeat, heartbeat);
        return link.checkLiveness(() => at(1_010)).kind;
      },
    );
    expect(kinds).toEqual(["alive", "silent", "alive", "alive"]);
  });
});

describe("process identification", () => {
  it("distinguishes a reused pid by its start time", () => {
    const own = processAt(process.pid);
    if (own === undefined) throw new Error("this process is not found");
    expect(isAlive(own)).toBe(true);
    const recycled = { ...own, startTicks: own.startTicks - 1 };
    expect(isAlive(recycled)).toBe(false);
    expect(killProcess(recycled)).toBe("gone");
  });

  it("ignores a stale pid file", () => {
    const pidDirectory = newRun();
    openDeadManLink(pidDirectory, "boot1");
    writeFileSync(join(pidDirectory, "web1.pid"), `${process.pid}\n`);
    expect(guestProcess({ guest: "web1", uuid: "" }, { pidDirectory })).toBeUndefined();
    expect(pollGuests([{ guest: "web1", uuid: "" }], [], { pidDirectory })).toEqual([{ guest: "web1", state: "off" }]);
  });

  it("scans all processes if libvirt does not respond, and reports a guest without a process as off", () => {
    const own = processAt(process.pid);
    if (own === undefined) throw new Error("this process is not found");
    const guests = [
      { guest: "web1", uuid: "", process: own },
      { guest: "no-such-guest", uuid: "" },
    ];
    const [web1, missing] = pollGuests(guests, undefined);
    expect(web1).toEqual({ guest: "web1", state: "unknown", process: own });
    expect(missing).toEqual({ guest: "no-such-guest", state: "off" });
  });

  it("reports a domain that libvirt lists as paused, matching by UUID if one is known", () => {
    const domains = [{ name: "web1", uuid: "u1", state: "paused" }] as const;
    const stateOf = (uuid: string) => pollGuests([{ guest: "web1", uuid }], domains)[0]?.state;
    expect([stateOf(""), stateOf("u1"), stateOf("u2")]).toEqual(["paused", "paused", "off"]);
  });
});

describe("the dead-man's log", () => {
  it("buffers up to a limit for a slow reader, and then reports how many lines it dropped", () => {
    const written: string[] = [];
    let proceed = () => {};
    const slow = new Writable({
      decodeStrings: false,
      write(chunk: string, _encoding, done) {
        written.push(chunk);
        proceed = done;
      },
    });
    const log = boundedLog(slow);
    for (let i = 0; i < 600; i += 1) log("x".repeat(999));
    expect(slow.writableLength).toBeLessThan(300_000);
    while (slow.writableLength > 0) proceed();
    log("last");
    while (slow.writableLength > 0) proceed();
    expect(written.at(-2)).toMatch(/^warning LOG_DROPPED \d+ lines/);
    expect(written.at(-1)).toBe("last\n");
  });
});
