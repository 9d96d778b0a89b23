import { uptime } from "node:os";
import { guestProcess, isAlive, type ProcessPaths } from "@berth/drivers/libvirt/guest-process";
import type { ObservedDomain } from "@berth/model";
import { readUtf8 } from "@berth/runtime/state/read-file";
import type { GuestRun } from "./guest-observations.ts";

/** Ticks of `/proc/PID/stat` in a second: 100 on every Linux architecture (sysconf(_SC_CLK_TCK)). */
const ticksPerSecond = 100;

interface KnownRun extends GuestRun {
  readonly uuid: string;
  /** The hypervisor's ID for this run. */
  readonly run: number | undefined;
  /** When the process was last seen or searched for. */
  atMs: number;
  readonly lookups: number;
}

/** How long a cached process is trusted before it is checked again. @default 10 s */
const recheckMs = 10_000;
/** The pid file is searched for repeatedly: it may be missing right after a start, and some drivers write none. */
const searchMs = 1_000;
const searches = 3;

/** Caches each guest's process and start time, because reading a thousand pid files would dominate a poll's cost. */
export class GuestRuns {
  readonly #paths: ProcessPaths;
  readonly #nowMs: () => number;
  readonly #known = new Map<string, KnownRun>();

  constructor(options: { readonly places?: ProcessPaths; readonly nowMs: () => number }) {
    this.#paths = options.places ?? {};
    this.#nowMs = options.nowMs;
  }

  of({ name, uuid, run }: Pick<ObservedDomain, "name" | "uuid" | "run">): GuestRun {
    const nowMs = this.#nowMs();
    const known = this.#known.get(name);
    if (known !== undefined && known.uuid === uuid && known.run === run && this.#isCurrent(known, nowMs)) return known;
    const process = guestProcess({ guest: name, uuid }, this.#paths);
    const same = known?.uuid === uuid && known.run === run && known.process?.pid === process?.pid;
    const startedAtMs = same ? known.startedAtMs : startOf(process?.startTicks);
    const lookups = same ? known.lookups + 1 : 1;
    const found = {
      uuid,
      run,
      atMs: nowMs,
      lookups: lookups,
      startedAtMs,
      ...(process === undefined ? {} : { process }),
    };
    this.#known.set(name, found);
    return found;
  }

  /** `ended` means that the next lookup belongs to a new run. */
  forget(name: string, ended: boolean): void {
    const known = this.#known.get(name);
    if (known === undefined) return;
    if (ended) this.#known.delete(name);
    else this.#known.set(name, { ...known, atMs: Number.NEGATIVE_INFINITY });
  }

  retain(active: ReadonlySet<string>): void {
    for (const name of this.#known.keys()) if (!active.has(name)) this.#known.delete(name);
  }

  #isCurrent(known: KnownRun, nowMs: number): boolean {
    const age = nowMs - known.atMs;
    if (known.process === undefined) return age < (known.lookups < searches ? searchMs : recheckMs);
    if (age < recheckMs) return true;
    known.atMs = nowMs;
    return isAlive(known.process);
  }
}

function startOf(startTicks: number | undefined): number {
  if (startTicks === undefined) return Date.now();
  return Math.round(Date.now() - (bootSeconds() - startTicks / ticksPerSecond) * 1000);
}

function bootSeconds(): number {
  try {
    return Number(readUtf8("/proc/uptime", "state").split(" ", 1)[0]);
  } catch {
    return uptime();
  }
}
