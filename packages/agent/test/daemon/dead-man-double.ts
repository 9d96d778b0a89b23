import { uptime } from "node:os";
import { readBootId } from "@berth/runtime/clock/host-clock";
import type { DeadManHeartbeat } from "../../src/dead-man/dead-man-link.ts";
import { deadManPaths } from "../../src/dead-man/file-link.ts";
import { replaceTmpfsFile } from "../../src/dead-man/tmpfs-file.ts";

/** Only writes heartbeats, since guests of the embedded hypervisor have no process to kill. */
export class DeadManDouble {
  readonly #path: string;
  #poll = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(runDir: string) {
    this.#path = deadManPaths(runDir).heartbeat;
  }

  start(): void {
    this.#beat();
    this.#timer = setInterval(() => this.#beat(), 100);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #beat(): void {
    this.#poll += 1;
    const at = { bootMs: uptime() * 1000, monoMs: Number(process.hrtime.bigint()) / 1e6 };
    const heartbeat: DeadManHeartbeat = {
      pid: process.pid,
      poll: this.#poll,
      bootId: readBootId(),
      at,
      expired: false,
      libvirtUp: true,
      watchdog: "absent",
      degraded: [],
    };
    replaceTmpfsFile(this.#path, heartbeat);
  }
}
