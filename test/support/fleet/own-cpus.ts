/**
 * Private hosts share this machine's CPUs, and so its `/proc/stat`. This gives a host's agent one of its own, in which
 * a CPU is busy for each thread of the host's guests that is running or waiting to run.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { FleetHost } from "./fleet-host.ts";

const periodMs = 50;

export class OwnCpus {
  readonly #host: FleetHost;
  readonly #cpus: number;
  readonly #file: string;
  readonly #timer: NodeJS.Timeout;
  #ticks = { busy: 0, idle: 0 };

  /** Takes effect when the host's agent starts. */
  constructor(host: FleetHost, cpus: number, directory: string) {
    this.#host = host;
    this.#cpus = cpus;
    this.#file = join(directory, `${host.name}-stat`);
    writeFileSync(this.#file, this.#text());
    const script = `mount --bind ${this.#file} /proc/stat && exec "$@"`;
    host.wrapperOf = (daemon) =>
      daemon === "agent" ? ["unshare", "--mount", "--propagation", "slave", "sh", "-c", script, "sh"] : undefined;
    this.#timer = setInterval(() => this.#count(), periodMs);
  }

  #count(): void {
    const busy = Math.min(this.#cpus, this.#runningThreads());
    const { busy: before, idle } = this.#ticks;
    this.#ticks = { busy: before + (busy * periodMs) / 10, idle: idle + ((this.#cpus - busy) * periodMs) / 10 };
    // The text only grows, and is written in place, so a reader never finds the file empty.
    writeFileSync(this.#file, this.#text(), { flag: "r+" });
  }

  #runningThreads(): number {
    try {
      const [proc, run] = ["/proc", "/run/libvirt/qemu"].map((path) => this.#host.libvirtd.outsidePath(path));
      return readdirSync(`${run}`)
        .filter((name) => name.endsWith(".pid") && name !== "driver.pid")
        .map((name) => `${proc}/${readFileSync(`${run}/${name}`, "utf8").trim()}/task`)
        .flatMap((tasks) => readdirSync(tasks).map((thread) => readFileSync(`${tasks}/${thread}/stat`, "utf8")))
        .filter((stat) => stat.includes(") R ")).length;
    } catch {
      // A guest or one of its threads has just ended. The host stays as busy as it has been on average.
      return Math.round((this.#cpus * this.#ticks.busy) / (this.#ticks.busy + this.#ticks.idle || 1));
    }
  }

  #text(): string {
    const cpus = Array.from({ length: this.#cpus }, (_, cpu) => `cpu${cpu} 0 0 0 0 0 0 0 0 0 0\n`);
    return `cpu  ${this.#ticks.busy} 0 0 ${this.#ticks.idle} 0 0 0 0 0 0\n${cpus.join("")}`;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
