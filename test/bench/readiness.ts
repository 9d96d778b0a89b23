/**
 * Measures the CPU time that readiness checks of 1,000 guests add to an idle agent, including child processes. The real
 * service runs against a real libvirtd and real files, without waiting between ticks.
 */
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { GuestPromise } from "@berth/model";
import { diskHost, inspectDisks } from "@berth/storage";
import { promiseOf, taskOf } from "../../packages/agent/src/core/tasks.ts";
import { readinessHost } from "../../packages/agent/test/readiness/readiness-host.ts";
import { disk, record } from "../../packages/agent/test/storage/records/records.ts";
import { guestPromise } from "../support/guest-promise.ts";
import { startLibvirtd } from "../support/libvirtd.ts";
import { until } from "../support/until.ts";
import type { Figure, Target } from "./figures.ts";
import type { Size } from "./size.ts";
import { type ProcessTimes, processesIn, timesOf } from "./usage.ts";

/** Simulated duration, which covers three rounds over all guests. */
const seconds = 1_200;

export async function measureReadiness(
  directory: string,
  size: Size,
): Promise<{ readonly figures: readonly Figure[]; readonly targets: readonly Target[] }> {
  await using libvirtd = await startLibvirtd();
  // A disk that QEMU's user cannot reach would block its guest.
  chmodSync(directory, 0o711);
  const figures: Figure[] = [];
  const guests = size === "tiny" ? 3 : 1_000;
  // The most expensive case is the largest set of blocked guests that is still checked at the highest rate.
  for (const blocked of size === "tiny" ? [1] : [0, 75, guests]) {
    const cpuSeconds = await measureIdle(libvirtd.qemuUri(), join(directory, `readiness-${blocked}`), guests, blocked);
    const names = { program: `readiness checks of ${seconds} s`, fleet: `${guests} guests, ${blocked} blocked` };
    figures.push({ ...names, guests, cpuSeconds, wallSeconds: Number.NaN, peakMib: 0, runs: 1 });
  }
  const targets = figures.map(({ fleet, cpuSeconds }) => {
    return { what: `readiness checks, ${fleet}`, limit: 0.3, seen: (100 * cpuSeconds) / seconds, unit: "% of a core" };
  });
  return { figures, targets };
}

async function measureIdle(uri: string, directory: string, guests: number, blocked: number): Promise<number> {
  let running = Promise.resolve();
  const host = readinessHost(uri, (check) => ({
    run: (...request) => {
      running = promiseOf(check.run(...request));
      return taskOf(() => running);
    },
  }));
  const { readiness, records, time } = host;
  mkdirSync(directory);
  const disks = Array.from({ length: guests }, (_, index) => disk(join(directory, `guest-${index}.img`)));
  for (const { source } of disks.slice(blocked)) writeFileSync(source.place, "");
  const sources = disks.map(({ source }) => source);
  const inspected = await inspectDisks(sources, diskHost(), "h2");
  const promises = disks.map((each, index) => {
    const [guest, xml] = [`guest-${index}`, definition(each.source.place)];
    const ids = index < blocked ? each.ids : (inspected[index]?.ids ?? []);
    records.set(guest, record({ guest, xml, disks: [{ ...each, ids }], policy: { stated: xml } }));
    return guestPromise(guest, { resources: { spec: { xml } } as GuestPromise["resources"] });
  });
  const settle = async () => {
    readiness.checkRequested();
    await running;
  };
  host.setPolicy(promises);
  await settle();
  // Skip the first minute, in which new obstacles are checked more often than in the idle state.
  time.ms = 120_000;
  await probesEnded();
  const before = cpuSeconds();
  for (const endMs = time.ms + 1_000 * seconds; time.ms < endMs; time.ms += 1_000) {
    readiness.tick();
    await settle();
  }
  await probesEnded();
  const used = cpuSeconds() - before;
  const found = host.service.reports().get("h2")?.obstacles ?? [];
  if (found.length !== blocked)
    throw new Error(`${found.length} guests are blocked, not ${blocked}: ${found.at(-1)?.why}`);
  return used;
}

/** The kernel adds the time of the probes to this process only when their shell has exited. */
function probesEnded() {
  const isProbe = ({ parent, name }: ProcessTimes) => parent === process.pid && name === "sh";
  return until("the probes have ended", () => !processesIn("/proc").some(isProbe), 30_000, 100);
}

function definition(path: string): string {
  const image = `<disk type='file' device='disk'><source file='${path}'/><target dev='vda'/></disk>`;
  const nic = "<interface type='direct'><source dev='lo'/></interface>";
  const os = "<os><type arch='x86_64' machine='q35'>hvm</type></os>";
  return `<domain type='qemu'>${os}<devices><emulator>/usr/bin/qemu-system-x86_64</emulator>${image}${nic}</devices></domain>`;
}

function cpuSeconds(): number {
  const { ownSeconds, childSeconds } = timesOf(process.pid);
  return ownSeconds + childSeconds;
}
