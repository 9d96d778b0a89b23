/** Passes one agent run's timers, polls, notices and starts to the shipped record code. It decides nothing itself. */

import type { GuestObservation, PromisedGuest, StartObstacle, StateVersion } from "@berth/claims";
import { exchangeTickMs } from "@berth/records/record-exchange";
import { recorderTickMs } from "@berth/records/recorder/recorder";
import { run, type Task } from "@berth/records/task";
import type { HostPorts } from "../host/host-ports.ts";
import type { CallResult } from "../host/hypervisor.ts";
import type { JobNotice } from "../jobs/job-calls.ts";
import { DrbdError } from "../replicas/drbd-host.ts";
import { runsOldRelease } from "../replicas/mirror.ts";
import type { Notice } from "./notice.ts";
import { PortCalls } from "./port-calls.ts";
import { PortError } from "./port-error.ts";
import {
  createRecordMachines,
  type HostKnowledge,
  type RecordingAgent,
  type RecordMachines,
} from "./record-machines.ts";

const readinessTickMs = 1_000;

export class RecordDriver {
  readonly machines: RecordMachines;
  readonly #agent: RecordingAgent;
  readonly #ports: HostPorts;
  readonly #calls: PortCalls;
  readonly #known: HostKnowledge = { promised: undefined, active: undefined, isHypervisorUp: false };
  #obstacles: readonly StartObstacle[] = [];

  constructor(agent: RecordingAgent, ports: HostPorts) {
    this.#agent = agent;
    this.#ports = ports;
    this.#calls = new PortCalls(agent, ports);
    this.machines = createRecordMachines(agent, ports, this.#calls, this.#known, (found) => this.#publish(found));
  }

  get replicas(): RecordMachines["replicas"] {
    return this.machines.replicas;
  }

  get nowMs(): number {
    return this.#calls.timers.nowMs();
  }

  start(): void {
    const { exchange, recorder, replicas, rejoiner, readiness } = this.machines;
    this.#every(exchangeTickMs, () => exchange.tick());
    this.#every(readinessTickMs, () => readiness.tick());
    this.#every(replicas.tickMs, () => replicas.tick());
    this.#every(rejoiner.tickMs, () => rejoiner.tick());
    this.#every(recorderTickMs, () => {
      recorder.tick();
      for (const guest of this.#known.promised?.keys() ?? []) recorder.request(guest);
    });
  }

  /** @param deliver passes the policy to the protocol */
  onPolicy(guests: readonly PromisedGuest[], deliver: () => void): void {
    const promised = guests.filter(({ guest }) => this.#agent.machine.isHypervisor && this.#ports.data.has(guest));
    this.#known.promised = new Map(promised.map((each) => [each.guest, each]));
    this.machines.events.onPromisedGuestsChanged();
    deliver();
    this.machines.events.onPolicyChanged();
  }

  onHypervisorChanged(isUp: boolean): void {
    this.#known.isHypervisorUp = isUp;
    this.machines.events.onHypervisorsChanged();
  }

  /** An event is lost while libvirtd is down. */
  onDomainEvent(guest: string, kind: "onLifecycleEvent" | "onDefinitionChanged"): void {
    if (this.#agent.machine.hypervisor.libvirtdUp) this.#calls.timers.after(0, () => this.machines.events[kind](guest));
  }

  /** @param deliver passes the poll to the protocol */
  onPolled(observed: readonly GuestObservation[], beganMs: number, deliver: () => void): void {
    run(this.#poll(observed, beganMs, deliver));
  }

  onPeerUp(host: string): void {
    this.#agent.whenAwake(() => {
      this.machines.exchange.onPeerUp(host);
      this.#report(host);
    });
  }

  onPeerDown(host: string): void {
    this.#agent.whenAwake(() => this.machines.events.onPeerDown(host));
  }

  onNotice(from: string, notice: Exclude<Notice, JobNotice>): void {
    if (runsOldRelease(this.#ports.mirrors, this.#agent.machine.node)) return;
    this.#agent.whenAwake(() => {
      if (notice.kind === "readiness") this.machines.readiness.onReport(from, notice.obstacles);
      else this.machines.exchange.onNotice(from, notice);
    });
  }

  /** Runs the start sequence around the hypervisor's call. Fails with the reason if the start is refused. */
  *startGuest(guest: string, required: StateVersion | undefined, operation: "start" | "restore"): Task<CallResult> {
    const { sequence } = this.machines;
    const { node, hypervisor } = this.#agent.machine;
    let result = "failed" as CallResult;
    const create = (): Task =>
      this.#calls.wait((respond) => {
        const failure = hypervisor.processes.has(guest)
          ? undefined
          : this.#ports.data.on(node, guest)?.open(node, guest);
        if (failure !== undefined) throw new PortError(failure);
        const mirror = this.#ports.mirrors.get(guest);
        if (mirror !== undefined && mirror.on(node) === undefined)
          throw new DrbdError("its replicated disk is missing");
        hypervisor.call(operation, guest, false, (answer) => {
          result = answer;
          respond();
        });
      });
    yield* sequence.prepare(guest, required, create);
    if (result === "done") yield* sequence.onStarted(guest);
    return result;
  }

  *#poll(observed: readonly GuestObservation[], beganMs: number, deliver: () => void): Task {
    const { recorder, diskKeeper } = this.machines;
    const found = observed.filter(({ guest, state }) => state !== "off" && this.#ports.data.has(guest));
    const active = new Set(found.map(({ guest }) => guest));
    recorder.beforePoll(found.map(({ guest, state }) => ({ guest, isPaused: state === "paused" })));
    yield* diskKeeper.onPolled(active, beganMs);
    this.#known.active = active;
    deliver();
    recorder.onPolled(active);
    this.#undefineDeleted();
  }

  /** Stands for convergence, which undefines a deleted guest once it is released, and keeps its files. */
  #undefineDeleted(): void {
    const { node, hypervisor } = this.#agent.machine;
    for (const { guest, isDeleted } of this.#known.promised?.values() ?? [])
      if (isDeleted === true && !hypervisor.processes.has(guest) && this.#agent.core.guest(guest)?.owned !== true)
        this.#ports.data.undefine(node, guest);
  }

  #publish(obstacles: readonly StartObstacle[]): void {
    if (JSON.stringify(obstacles) === JSON.stringify(this.#obstacles)) return;
    this.#obstacles = obstacles;
    this.#ports.reported(this.#agent.machine.node, obstacles);
    for (const host of this.#ports.connectedPeers(this.#agent.machine.node)) this.#report(host);
  }

  #report(to: string): void {
    this.#ports.notify(this.#agent.machine.node, to, { kind: "readiness", obstacles: this.#obstacles });
  }

  /** Like the agent's, the ticks are aligned to the wall clock. */
  #every(ms: number, work: () => void): void {
    this.#calls.timers.after(ms - (Math.round(this.#ports.queue.nowMs) % ms), () => {
      work();
      this.#every(ms, work);
    });
  }
}
