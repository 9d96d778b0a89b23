import { existsSync, readdirSync, readFileSync } from "node:fs";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";

/**
 * Samples the hosts' QEMU processes ten times a second. The fleet's recorder cannot follow clones and new guests,
 * which lack its serial port.
 */
export class ProcessWatch {
  /** The guests that have had a process on two hosts at once, even a paused one. */
  readonly overlaps = new Set<string>();
  readonly #hosts: readonly FleetHost[];
  readonly #timer = setInterval(() => this.#sample(), 100);

  constructor(hosts: readonly FleetHost[]) {
    this.#hosts = hosts;
  }

  /** Returns the guest's processes, as in `h2:517`. */
  of(guest: string): string[] {
    return this.#onEachHost(({ name, libvirtd }) => {
      const pid = Number.parseInt(readFileSync(libvirtd.outsidePath(`/run/libvirt/qemu/${guest}.pid`), "utf8"), 10);
      return existsSync(libvirtd.outsidePath(`/proc/${pid}`)) ? [`${name}:${pid}`] : [];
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
      if (guests.indexOf(guest) < index && this.of(guest).length > 1) this.overlaps.add(guest);
  }

  #onEachHost(read: (host: FleetHost) => string[]): string[] {
    return this.#hosts.flatMap((host) => {
      try {
        return host.isUp ? read(host) : [];
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
        throw error;
      }
    });
  }
}
