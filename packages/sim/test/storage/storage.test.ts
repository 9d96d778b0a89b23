import { describe, expect, test } from "vitest";
import type { GuestProcess } from "../../src/host/guest-process.ts";
import { type CallResult, Hypervisor, measuredTimes, type Operation } from "../../src/host/hypervisor.ts";
import { type DiskSpec, GuestDisk, lockLeaseMs } from "../../src/storage/guest-disk.ts";
import { HostStorage } from "../../src/storage/host-storage.ts";
import { EventQueue } from "../../src/time/event-queue.ts";
import { Prng } from "../../src/time/prng.ts";

interface SmallHost {
  readonly storage: HostStorage;
  readonly hypervisor: Hypervisor;
  /** Starts and resumes the guest, and returns the result of the last call. */
  run(): CallResult | undefined;
  call(operation: Operation): CallResult | undefined;
  process(): GuestProcess | undefined;
}

/** Sets up two hosts and one guest disk. `landed` lists the host of each write that reached the disk. */
function twoHosts(spec: DiskSpec): { queue: EventQueue; a: SmallHost; b: SmallHost; landed: string[] } {
  const queue = new EventQueue();
  const disk = new GuestDisk("web1", spec);
  const landed: string[] = [];
  const host = (name: string): SmallHost => {
    const storage = new HostStorage(queue, new Prng(3), () => disk, { landed: () => landed.push(name) });
    const listener = { executionChanged: () => {}, ended: () => {} };
    const hypervisor = new Hypervisor({ queue, random: new Prng(2), storage }, measuredTimes, listener);
    const call = (operation: Operation): CallResult | undefined => {
      let result: CallResult | undefined;
      hypervisor.call(operation, "web1", false, (got) => {
        result = got;
      });
      advance(queue, 2_000);
      return result;
    };
    const run = (): CallResult | undefined => (call("start") === "done" ? call("resume") : "failed");
    return { storage, hypervisor, call, run, process: () => hypervisor.processes.get("web1") };
  };
  return { queue, a: host("a"), b: host("b"), landed };
}

function advance(queue: EventQueue, forMs: number): void {
  const untilMs = queue.nowMs + forMs;
  while (queue.runNext(untilMs)) {
    // Run all events that are due.
  }
}

const locks: DiskSpec = { kind: "locks", client: "process" };
const noLocks: DiskSpec = { kind: "no locks", client: "process" };

describe("a disk on storage with locks", () => {
  test("stays locked by a paused copy until the copy releases it, and is locked again by a resume", () => {
    const { a, b } = twoHosts(locks);
    expect(a.run()).toBe("done");
    expect(a.call("suspend")).toBe("done");
    expect(b.run()).toBe("failed");
    expect(a.storage.letGo(a.process() as GuestProcess)).toBe(true);
    expect(b.run()).toBe("done");
    expect(a.call("resume")).toBe("failed");
    expect(b.call("destroy")).toBe("done");
    expect(a.call("resume")).toBe("done");
  });

  test("is revoked from a host that has lost the storage, which can then no longer write to it", () => {
    const { queue, a, b, landed } = twoHosts(locks);
    a.run();
    a.storage.cut(1);
    expect(b.run()).toBe("failed");
    advance(queue, lockLeaseMs);
    expect(b.run()).toBe("done");
    a.storage.cut(-1);
    expect(landed).toEqual(["a", "b"]);
  });
});

describe("a disk without locks", () => {
  test("receives a killed process's write when the network is back, after the next run's writes", () => {
    const { queue, a, b, landed } = twoHosts(noLocks);
    a.run();
    a.storage.cut(1);
    a.hypervisor.kill(a.process() as GuestProcess);
    advance(queue, 1_000);
    expect(a.process()).toBeUndefined();
    b.run();
    a.storage.cut(-1);
    expect(landed).toEqual(["a", "b", "a"]);
  });

  test("receives no late write once the killed process's connections are destroyed or its host has lost power", () => {
    const { queue, a, b, landed } = twoHosts(noLocks);
    for (const host of [a, b]) {
      host.run();
      host.storage.cut(1);
      host.hypervisor.kill(host.process() as GuestProcess);
      advance(queue, 1_000);
    }
    a.storage.sever("web1");
    b.hypervisor.powerOff();
    a.storage.cut(-1);
    b.storage.cut(-1);
    b.hypervisor.powerOn();
    expect(landed).toEqual(["a", "b"]);
  });
});

describe("a suspend", () => {
  test("returns only when no request is in flight, because the storage is back or the connections are destroyed", () => {
    const { queue, a } = twoHosts(noLocks);
    a.run();
    a.storage.cut(1);
    expect(a.call("suspend")).toBeUndefined();
    expect(a.process()?.paused).toBe(true);
    expect(a.storage.letGo(a.process() as GuestProcess)).toBe(false);
    a.storage.sever("web1");
    advance(queue, 100);
    expect(a.storage.letGo(a.process() as GuestProcess)).toBe(true);
    expect(a.call("resume")).toBe("failed");
    a.storage.cut(-1);
    expect(a.call("resume")).toBe("done");
  });
});

test("a killed process with requests in the kernel exists until the storage is back", () => {
  const { queue, a } = twoHosts({ kind: "no locks", client: "kernel" });
  a.run();
  a.storage.cut(1);
  expect(a.call("destroy")).toBe("failed");
  a.storage.sever("web1");
  a.hypervisor.kill(a.process() as GuestProcess);
  advance(queue, 10_000);
  expect(a.process()?.isDying).toBe(true);
  a.storage.cut(-1);
  advance(queue, 100);
  expect(a.process()).toBeUndefined();
});
