import type { Fleet } from "../support/fleet/fleet.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { boot } from "./control-guests.ts";

export interface Reset {
  readonly host: string;
  readonly atMs: number;
}

/** Reboots each host whose watchdog device expires, as the hardware would. */
export class WatchdogResets {
  readonly #resets: Promise<Reset>[] = [];

  constructor(fleet: Fleet) {
    for (const host of fleet.hosts) {
      host.onWatchdog = () => {
        const reset = { host: host.name, atMs: nowMs() };
        const booted = host.powerCut().then(() => boot(host).then(() => reset));
        // `take` reports the error.
        booted.catch(() => {});
        this.#resets.push(booted);
      };
    }
  }

  /** Returns the resets since the last call, once their hosts have booted. */
  take(): Promise<readonly Reset[]> {
    return Promise.all(this.#resets.splice(0));
  }
}
