import { describe, expect, test } from "vitest";
import { Disk } from "../../src/host/disk.ts";
import { HostClock } from "../../src/host/host-clock.ts";
import { type CallResult, Hypervisor, measuredTimes } from "../../src/host/hypervisor.ts";
import { GuestDisk, plainDisk } from "../../src/storage/guest-disk.ts";
import { HostStorage } from "../../src/storage/host-storage.ts";
import { EventQueue } from "../../src/time/event-queue.ts";
import { Prng } from "../../src/time/prng.ts";
import { Network } from "../../src/world/network.ts";

function runAll(queue: EventQueue, forMs = 100_000): void {
  const untilMs = queue.nowMs + forMs;
  while (queue.runNext(untilMs));
}

describe("Prng", () => {
  test("the same seed gives the same numbers, and different seeds or streams give different ones", () => {
    const generate = (seed: number): number[] => Array.from({ length: 5 }, () => 0).map(() => new Prng(seed).bits());
    const first = new Prng(7);
    const second = new Prng(7);
    expect([first.bits(), first.bits()]).toEqual([second.bits(), second.bits()]);
    expect(generate(1)).not.toEqual(generate(2));
    expect(Prng.stream(1, "disk").bits()).not.toBe(Prng.stream(1, "network").bits());
  });

  test("numbers are spread over the whole range", () => {
    const random = new Prng(3);
    const buckets = new Array<number>(10).fill(0);
    for (let i = 0; i < 10_000; i++) {
      const at = random.below(10);
      buckets[at] = (buckets[at] ?? 0) + 1;
    }
    for (const count of buckets) expect(count).toBeGreaterThan(850);
  });
});

describe("clocks", () => {
  test("boot time includes suspension and monotonic time does not", () => {
    const clock = new HostClock(1, 0, 100);
    clock.freeze(1000);
    expect(clock.monotonicMs(1500)).toBe(1100);
    clock.thaw(3000, false);
    expect(clock.bootMs(4000)).toBe(4100);
    expect(clock.monotonicMs(4000)).toBe(2100);
  });

  test("both clocks lose the time for which an outer hypervisor paused the host", () => {
    const clock = new HostClock(1, 0, 0);
    clock.freeze(1000);
    clock.thaw(3000, true);
    expect(clock.bootMs(3000)).toBe(1000);
    expect(clock.monotonicMs(3000)).toBe(1000);
  });

  test("the rate changes without a jump, and boot time converts back to true time", () => {
    const clock = new HostClock(1.001, 0, 50);
    clock.setRate(10_000, 0.999);
    expect(clock.bootMs(10_000)).toBeCloseTo(10_060, 6);
    expect(clock.trueMsAtBoot(clock.bootMs(12_345))).toBeCloseTo(12_345, 6);
  });
});

describe("the network", () => {
  function network(size: number): { queue: EventQueue; net: Network<string>; got: string[] } {
    const queue = new EventQueue();
    const got: string[] = [];
    const net = new Network<string>(queue, new Prng(1), size, ({ from, to, message }) =>
      got.push(`${from}>${to} ${message}`),
    );
    return { queue, net, got };
  }

  test("overlapping partitions heal independently", () => {
    const { net } = network(3);
    net.partition([0], 1);
    net.partition([0, 1], 1);
    net.partition([0], -1);
    expect(net.reaches(0, 1)).toBe(true);
    expect(net.reaches(0, 2)).toBe(false);
    net.partition([0, 1], -1);
    expect(net.reaches(0, 2)).toBe(true);
  });

  test("a message in flight is lost when its link is cut", () => {
    const { queue, net, got } = network(2);
    net.send(0, 1, "a");
    net.cut(0, 1, 1);
    runAll(queue);
    expect(got).toEqual([]);
  });

  test("a duplicated message arrives twice and a lost one never", () => {
    const { queue, net, got } = network(2);
    net.quality = { ...net.quality, duplicate: 1 };
    net.send(0, 1, "twice");
    net.quality = { ...net.quality, duplicate: 0, loss: 1 };
    net.send(0, 1, "never");
    runAll(queue);
    expect(got).toEqual(["0>1 twice", "0>1 twice"]);
  });
});

describe("a disk", () => {
  test("reports writes as durable in the order they were issued", () => {
    const queue = new EventQueue();
    const disk = new Disk(queue, new Prng(5), { written: () => {} });
    const order: string[] = [];
    for (const name of ["a", "b", "c"]) disk.write([{ key: "k", value: name }], () => order.push(name));
    runAll(queue);
    expect(order).toEqual(["a", "b", "c"]);
    expect(disk.records.get("k")).toBe("c");
  });

  test("keeps synced data through a power loss, unless it has the lying fault", () => {
    const queue = new EventQueue();
    const disk = new Disk(queue, new Prng(5), { written: () => {} });
    disk.write([{ key: "k", value: 1 }], () => {});
    runAll(queue);
    disk.powerLoss();
    expect(disk.records.get("k")).toBe(1);
    disk.lying = true;
    disk.write([{ key: "k", value: 2 }], () => {});
    runAll(queue, 1000);
    expect(disk.records.get("k")).toBe(2);
    disk.powerLoss();
    expect(disk.records.get("k")).toBe(1);
  });
});

describe("a hypervisor", () => {
  function hypervisor(): { queue: EventQueue; host: Hypervisor; running: () => number } {
    const queue = new EventQueue();
    let executing = 0;
    const disk = new GuestDisk("web1", plainDisk);
    const storage = new HostStorage(queue, new Prng(3), () => disk, { landed: () => {} });
    const host = new Hypervisor({ queue, random: new Prng(2), storage }, measuredTimes, {
      executionChanged: (_, now) => {
        executing += now ? 1 : -1;
      },
      ended: () => {},
    });
    return { queue, host, running: () => executing };
  }
  const ignore = (): void => {};

  test("starts guests paused, and they execute from resume to suspend", () => {
    const { queue, host, running } = hypervisor();
    host.call("start", "web1", false, ignore);
    runAll(queue);
    expect(running()).toBe(0);
    host.call("resume", "web1", false, ignore);
    runAll(queue);
    expect(running()).toBe(1);
    host.call("suspend", "web1", false, ignore);
    runAll(queue);
    expect(running()).toBe(0);
  });

  test("a suspend waits behind a resume that hangs, and a kill does not", () => {
    const { queue, host, running } = hypervisor();
    const process = host.addRunning("web1", 0);
    host.call("suspend", "web1", false, ignore);
    runAll(queue);
    host.hang("resume");
    host.call("resume", "web1", false, ignore);
    let result: CallResult | undefined;
    host.call("suspend", "web1", false, (got) => {
      result = got;
    });
    runAll(queue, 60_000);
    expect(result).toBeUndefined();
    host.kill(process);
    runAll(queue, 1_000);
    expect(host.processes.size).toBe(0);
    expect(running()).toBe(0);
  });

  test("guests keep running while libvirtd restarts, and calls to it fail", () => {
    const { queue, host, running } = hypervisor();
    host.addRunning("web1", 0);
    host.stopLibvirtd();
    let result: CallResult | undefined;
    host.call("suspend", "web1", false, (got) => {
      result = got;
    });
    runAll(queue);
    expect(result).toBe("failed");
    expect(running()).toBe(1);
  });

  test("a power loss ends all processes, and pending calls never return", () => {
    const { queue, host, running } = hypervisor();
    host.addRunning("web1", 0);
    let hasResult = false;
    host.call("destroy", "web1", false, () => {
      hasResult = true;
    });
    host.powerOff();
    runAll(queue);
    expect(hasResult).toBe(false);
    expect(running()).toBe(0);
  });

  test("an unkillable process survives a kill and a destroy, but not a power loss", () => {
    const { queue, host, running } = hypervisor();
    const process = host.addRunning("web1", 0);
    process.unkillable = true;
    host.kill(process);
    host.call("destroy", "web1", false, ignore);
    runAll(queue);
    expect(running()).toBe(1);
    host.powerOff();
    expect(running()).toBe(0);
  });
});
