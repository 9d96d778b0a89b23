import { uptime } from "node:os";
import type { DeadManHeartbeat } from "@berth/dead-man/dead-man-link";
import { deadManPaths } from "@berth/dead-man/file-link";
import { replaceTmpfsFile } from "@berth/dead-man/tmpfs-file";
import { readBootId } from "@berth/runtime/clock/host-clock";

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
