import type { ExtenderCommand, ExtenderReport, Extension } from "@berth/claims";
import type { LeaseExtender } from "@berth/claims/lease-keeper";
import type { Scheduled } from "../time/event-queue.ts";
import type { HostPorts, ProcessHost } from "./host-ports.ts";

interface Agent {
  readonly machine: ProcessHost;
  readonly alive: boolean;
  /** Whether the whole process is stopped, not just its main thread. */
  readonly stopped: boolean;
  handle(event: { readonly kind: "wake" }): void;
}

/** Latency of a message between the two threads. */
const handOverMs = 0.3;
/** Number of datagrams that a stopped process's UDP socket buffers. */
const datagramsMax = 250;

/** An agent's lease thread, which keeps running while the main thread is stalled. */
export class LeaseThread {
  readonly #agent: Agent;
  readonly #ports: HostPorts;
  readonly #extender: LeaseExtender;
  #commands: ExtenderCommand[] = [];
  #reports: ExtenderReport[] = [];
  #datagrams: (readonly [string, Extension])[] = [];
  #timer: Scheduled | undefined;
  #onWake = (): void => {
    if (this.#agent.alive && !this.#agent.stopped) this.#extender.wake();
  };

  constructor(agent: Agent, ports: HostPorts) {
    const { machine } = agent;
    const { queue } = ports;
    this.#agent = agent;
    this.#ports = ports;
    this.#extender = ports.builds.extender({
      now: () => machine.now(),
      wakeAt: (bootMs) => this.#wakeAt(Math.max(machine.trueMsAtBoot(bootMs), queue.nowMs + 1)),
      takeCommands: () => this.#commands.splice(0),
      report: (report) => {
        if (report.kind === "grant" && ports.flaws.dropsGrantReports === true) return;
        if (this.#reports.push(report) === 1) queue.after(handOverMs, () => agent.handle({ kind: "wake" }), undefined);
      },
      publish: (lease) => {
        machine.extendedLease = lease;
      },
      send: (to, request) => ports.sendDatagram(machine.node, to, request),
      endAgent: () => {
        if (ports.hasStandby(machine.node)) machine.restartAgent();
      },
    });
  }

  order(command: ExtenderCommand): void {
    if (command.kind === "revoke" && this.#ports.flaws.keepsGrants === true) return;
    this.#commands.push(command);
    // No wakeup is needed if a timer is pending. Both the timer and the next request pick up the command.
    if (command.kind === "own" && this.#timer?.live !== true) this.#wakeAt(this.#ports.queue.nowMs + handOverMs);
  }

  takeReports(): readonly ExtenderReport[] {
    return this.#reports.length === 0 ? none : this.#reports.splice(0);
  }

  receive(from: string, message: Extension): void {
    if (this.#agent.stopped) {
      if (this.#datagrams.length < datagramsMax) this.#datagrams.push([from, message]);
      return;
    }
    const reply = this.#extender.receive(from, message);
    if (reply !== undefined) this.#ports.sendDatagram(this.#agent.machine.node, from, reply);
  }

  respond(from: string, text: string): string {
    return this.#extender.respond(from, text);
  }

  /** Handles the buffered datagrams after SIGCONT or a thaw. */
  resume(): void {
    if (this.#agent.stopped) return;
    for (const [from, message] of this.#datagrams.splice(0)) this.receive(from, message);
    this.#onWake();
  }

  #wakeAt(atMs: number): void {
    this.#ports.queue.cancel(this.#timer);
    this.#timer = this.#ports.queue.at(atMs, this.#onWake, undefined);
  }
}

const none: readonly ExtenderReport[] = [];
