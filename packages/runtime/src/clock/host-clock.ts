/**
 * This machine's two clocks: boot-time, which keeps running during suspend, and monotonic, which does not.
 *
 * At startup both are read twice. They must have advanced equally, and boot-time must not be behind monotonic; only
 * then do their intervals meet the protocol's assumptions. Boot-time being *ahead* only shows how long the machine has
 * been suspended. That is harmless, because a deadline is a pair of readings, one per clock, and readings are compared
 * only with those of the same clock.
 */
import { setTimeout as delay } from "node:timers/promises";
import { clocksUsable, type Now } from "@berth/claims";
import { AgentError, reasonOf } from "../agent-error.ts";
import { readUtf8 } from "../state/read-file.ts";
import { kernelReadings } from "./kernel-clocks.ts";

export interface HostClock {
  /** Call once per event. @throws AgentError CLOCK_UNUSABLE if a clock went backward; the process must then exit */
  now(): Now;
}

/** Raw clock sources in milliseconds. Tests replace them to simulate a suspend. */
export interface ClockReadings {
  readonly bootMs: () => number;
  readonly monoMs: () => number;
}

/** Time between the two readings at startup: five times the tolerance, yet no noticeable delay. */
const checkMs = 100;
/** A suspend or a stall between readings can spoil one comparison, but is unlikely to spoil all attempts. */
const attempts = 5;
const readGapMaxMs = 4;

/** Verifies the clocks, which takes 100 ms. @throws AgentError CLOCK_UNUSABLE */
export async function openHostClock(readings: ClockReadings = kernelReadings): Promise<HostClock> {
  const read = () => readTogether(readings);
  let first = read();
  let second = first;
  for (let attempt = 0; attempt < attempts; attempt += 1) {
    first = read();
    await delay(checkMs);
    second = read();
    if (clocksUsable(first, second) && second.monoMs > first.monoMs && second.bootMs > first.bootMs)
      return new CheckedClock({ read });
  }
  throw new AgentError("CLOCK_UNUSABLE", disagreement(first, second), {
    remedy: "run the agent and its dead-man outside time namespaces, with the host's own /proc/uptime",
  });
}

/** Retries after preemption, which would look like a difference between this process's clocks and the dead-man's. */
function readTogether(readings: ClockReadings): Now {
  for (let attempt = 1; ; attempt += 1) {
    const beforeMs = readings.monoMs();
    const now = { bootMs: readings.bootMs(), monoMs: readings.monoMs() };
    if (now.monoMs - beforeMs < readGapMaxMs || attempt === attempts) return now;
  }
}

function disagreement(first: Now, second: Now): string {
  const boot = (second.bootMs - first.bootMs).toFixed(0);
  const mono = (second.monoMs - first.monoMs).toFixed(0);
  const ahead = (second.bootMs - second.monoMs).toFixed(0);
  return (
    `the clocks of this machine disagree: in the same time boot-time advanced ${boot} ms and monotonic ${mono} ms; ` +
    `boot-time is ${ahead} ms ahead (it is never behind on a healthy machine)`
  );
}

class CheckedClock implements HostClock {
  readonly #read: () => Now;
  #last: Now = { bootMs: 0, monoMs: 0 };

  constructor(deps: { readonly read: () => Now }) {
    this.#read = deps.read;
  }

  now(): Now {
    const now = this.#read();
    const last = this.#last;
    if (now.bootMs < last.bootMs || now.monoMs < last.monoMs) {
      const [before, after] = [last, now].map(({ bootMs, monoMs }) => `${bootMs} and ${monoMs} ms`);
      throw new AgentError(
        "CLOCK_UNUSABLE",
        `a clock went backwards: from ${before} (boot-time, monotonic) to ${after}`,
        {
          remedy: "check the host's time source; lease deadlines cannot be enforced with it",
        },
      );
    }
    this.#last = now;
    return now;
  }
}

const bootIdPath = "/proc/sys/kernel/random/boot_id";

/** The kernel's boot id changes with every boot (random(4)). @throws AgentError CLOCK_UNUSABLE */
export function readBootId(path: string = bootIdPath): string {
  try {
    return readUtf8(path, "state").trim();
  } catch (cause) {
    throw new AgentError("CLOCK_UNUSABLE", `the boot id ${path} cannot be read: ${reasonOf(cause)}`, { cause });
  }
}
