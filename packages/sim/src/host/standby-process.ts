import { type Extension, withExtension } from "@berth/claims";
import { type Standby, standbyObservationMs } from "@berth/claims/standby";
import type { Scheduled } from "../time/event-queue.ts";
import type { HostPorts, ProcessHost } from "./host-ports.ts";

interface StandbyHost extends ProcessHost {
  readonly agent: object | undefined;
  readonly standby: StandbyProcess | undefined;
}

/** Simulates the standby's process. It remains beside later agents, as a real one can if it is starved. */
export class StandbyProcess {
  readonly #machine: StandbyHost;
  readonly #ports: HostPorts;
  readonly #core: Standby;
  #timer: Scheduled | undefined;

  constructor(machine: StandbyHost, ports: HostPorts) {
    const { queue } = ports;
    this.#machine = machine;
    this.#ports = ports;
    this.#core = ports.builds.standby({
      now: () => machine.now(),
      wakeAt: (bootMs) => {
        queue.cancel(this.#timer);
        this.#timer = queue.at(Math.max(machine.trueMsAtBoot(bootMs), queue.nowMs + 1), () => this.wake(), undefined);
      },
      publish: (lease) => {
        machine.extendedLease = lease;
      },
      send: (to, request) => ports.sendDatagram(machine.node, to, request),
      isAgentOnDuty: () => machine.agent !== undefined,
      killTools: () => machine.tools.killAll(),
      readCharter: () => machine.charter,
      readFeed: () => withExtension(machine.feed, machine.extendedLease),
      probe: (texts) => {
        for (const { host, text } of texts.flatMap((query) => ports.probe(machine.node, query)))
          this.#core.onProbed(host, text);
      },
      log: ({ code, text }) => {
        if (code === "STANDBY_GIVES_UP") ports.standbyGaveUp(machine.node);
        ports.log(machine.name, `standby: ${text}`);
      },
    });
    queue.after(0, () => this.#observe(), undefined);
  }

  wake(): void {
    if (this.#machine.standby === this && !this.#machine.frozen) this.#core.wake();
  }

  /** Returns true if the message was a request, and was granted. */
  receive(from: string, message: Extension): boolean {
    const reply = this.#machine.frozen ? undefined : this.#core.receive(from, message);
    if (reply !== undefined) this.#ports.sendDatagram(this.#machine.node, from, reply);
    return reply !== undefined;
  }

  #observe(): void {
    const { standby, frozen, charter, hypervisor, node } = this.#machine;
    if (standby !== this) return;
    this.#ports.queue.after(standbyObservationMs, () => this.#observe(), undefined);
    if (frozen) return;
    const isDown = (guest: string): boolean => {
      const process = hypervisor.processes.get(guest);
      const waits = this.#ports.mirrors.get(guest)?.on(node)?.handler !== undefined;
      return process === undefined || waits || (process.paused && hypervisor.libvirtdUp);
    };
    this.#core.onObserved(new Set(charter?.guests.map(({ guest }) => guest).filter(isDown)));
  }
}
