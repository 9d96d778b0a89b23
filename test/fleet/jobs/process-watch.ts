import { existsSync, readdirSync, readFileSync } from "node:fs";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";

/**
 * Samples the hosts' QEMU processes ten times a second. The fleet's recorder cannot follow clones and new guests,
 * which lack its serial port.
 */
export class ProcessWatch {
  /** The guests that have executed on two hosts at once. A host without a lease may keep a paused or frozen copy. */
  readonly overlaps = new Set<string>();
  readonly #hosts: readonly FleetHost[];
  readonly #timer = setInterval(() => this.#sample(), 100);

  constructor(hosts: readonly FleetHost[]) {
    this.#hosts = hosts;
  }

  /** Returns the guest's processes, as in `h2:517`. */
  of(guest: string): string[] {
    return this.#onEachHost((host) => {
      const pid = pidOf(host, guest);
      return existsSync(host.libvirtd.outsidePath(`/proc/${pid}`)) ? [`${host.name}:${pid}`] : [];
    });
  }

  #executing(guest: string): string[] {
    return this.#onEachHost((host) => {
      const isFrozen = /\) [TZ] /.test(readOn(host, `/proc/${pidOf(host, guest)}/stat`));
      const isRunning = readOn(host, `/run/libvirt/qemu/${guest}.xml`).includes("<domstatus state='running'");
      return isRunning && !isFrozen ? [host.name] : [];
    });
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    const guests = this.#onEachHost(({ libvirtd }) =>
      readdirSync(libvirtd.outsidePath("/run/libvirt/qemu")).flatMap((file) => /^g.*(?=\.pid$)/.exec(file) ?? []),
    );
    for (const [index, guest] of guests.entries())
      if (guests.indexOf(guest) < index && this.#executing(guest).length > 1) this.overlaps.add(guest);
  }

  #onEachHost(read: (host: FleetHost) => string[]): string[] {
    return this.#hosts.flatMap((host) => {
      try {
        return host.isUp ? read(host) : [];
      } catch (error) {
        if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
        throw error;
      }
    });
  }
}

function readOn({ libvirtd }: FleetHost, path: string): string {
  return readFileSync(libvirtd.outsidePath(path), "utf8");
}

function pidOf(host: FleetHost, guest: string): number {
  return Number.parseInt(readOn(host, `/run/libvirt/qemu/${guest}.pid`), 10);
}
