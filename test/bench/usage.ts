/** What the kernel reports about the resources of processes. See proc(5). */

import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { sum } from "./plateau.ts";

export interface ProcessTimes {
  readonly pid: number;
  readonly parent: number;
  readonly name: string;
  readonly ownSeconds: number;
  /** The time of the children that have exited. */
  readonly childSeconds: number;
}

export function timesOf(pid: number, proc = "/proc"): ProcessTimes {
  const text = readFileSync(`${proc}/${pid}/stat`, "utf8");
  const end = text.lastIndexOf(")");
  const ticks = text
    .slice(end + 2)
    .split(" ")
    .map(Number);
  const name = text.slice(text.indexOf("(") + 1, end);
  return {
    pid,
    parent: ticks[1] ?? 0,
    name,
    ownSeconds: sum(ticks.slice(11, 13)) / 100,
    childSeconds: sum(ticks.slice(13, 15)) / 100,
  };
}

export function processesIn(proc: string): readonly ProcessTimes[] {
  return readdirSync(proc)
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) => {
      try {
        return timesOf(Number(pid), proc);
      } catch {
        // The process has just exited.
        return [];
      }
    });
}

/**
 * The resident memory of a group of processes, in which a file that several of them map counts once. The kernel's own
 * proportional figure would also divide those pages among the other hosts on this machine.
 */
export function memoryMib(pids: readonly number[], proc = "/proc"): number {
  const files = new Map<string, number>();
  let privateKib = 0;
  for (const pid of pids) {
    const mappings = readFileSync(`${proc}/${pid}/smaps`, "utf8").matchAll(
      /^\w+-\w+ \S+ (\w+ \S+ \d+).*?^Rss: +(\d+).*?^Anonymous: +(\d+)/gms,
    );
    for (const [, part = "", resident, anonymous] of mappings) {
      privateKib += Number(anonymous);
      files.set(part, Math.max(files.get(part) ?? 0, Number(resident) - Number(anonymous)));
    }
  }
  return (privateKib + sum([...files.values()])) / 1024;
}

/** The bytes that these processes have received on their open TCP connections. */
export function receivedBytes(pids: readonly number[]): number {
  const lines = execFileSync("ss", ["-tinpHO"], { encoding: "utf8", maxBuffer: 1 << 26 }).split("\n");
  const own = lines.filter((line) => pids.includes(Number(/pid=(\d+)/.exec(line)?.[1])));
  return sum(own.map((line) => Number(/bytes_received:(\d+)/.exec(line)?.[1] ?? 0)));
}

export function peakMib(pid: number): number {
  return Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;
}

/** Measures the CPU time of hosts without that of their guests' own code, such as the firmware of a guest that boots. */
export class HostCpu {
  readonly #hosts: readonly Pick<FleetHost, "libvirtd">[];
  /** The last reading of each virtual CPU's thread. It is kept, because a host still accounts for an ended guest. */
  readonly #guestSeconds = new Map<string, number>();

  constructor(hosts: readonly Pick<FleetHost, "libvirtd">[]) {
    this.#hosts = hosts;
  }

  get seconds(): number {
    for (const proc of this.#hosts.map(({ libvirtd }) => libvirtd.outsidePath("/proc")))
      for (const qemu of processesIn(proc).filter(({ name }) => name.startsWith("qemu-system")))
        for (const { pid, name, ownSeconds } of threadsOf(qemu.pid, proc))
          if (name.startsWith("CPU ")) this.#guestSeconds.set(`${proc}/${pid}`, ownSeconds);
    return cpuSecondsOf(this.#hosts) - sum([...this.#guestSeconds.values()]);
  }
}

function threadsOf(pid: number, proc: string): readonly ProcessTimes[] {
  try {
    return processesIn(`${proc}/${pid}/task`);
  } catch {
    // The process has just exited.
    return [];
  }
}

/** The CPU time of everything that has run on these hosts, including their guests. */
export function cpuSecondsOf(hosts: readonly Pick<FleetHost, "libvirtd">[], named = /^/): number {
  const processes = hosts.flatMap(({ libvirtd }) => processesIn(libvirtd.outsidePath("/proc")));
  return sum(processes.map(({ name, ownSeconds, childSeconds }) => (named.test(name) ? ownSeconds + childSeconds : 0)));
}
