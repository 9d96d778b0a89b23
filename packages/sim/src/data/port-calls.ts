import { call, sleep, type Task, type Timers } from "@berth/records/task";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";

export interface PortAgent {
  readonly machine: ProcessHost;
  /** Runs `work` unless the process has ended. A stopped process runs it when it continues. */
  whenAwake(work: () => void): void;
}

/** Lets the calls of one agent run take virtual time. */
export class PortCalls {
  readonly timers: Timers;
  readonly #agent: PortAgent;
  readonly #ports: HostPorts;

  constructor(agent: PortAgent, ports: HostPorts) {
    this.#agent = agent;
    this.#ports = ports;
    this.timers = {
      nowMs: () => agent.machine.now().monoMs,
      after(ms, work) {
        let isCanceled = false;
        const timer = ports.queue.after(ms, () => agent.whenAwake(() => isCanceled || work()), undefined);
        return () => {
          isCanceled = true;
          ports.queue.cancel(timer);
        };
      },
    };
  }

  /** `effect` happens halfway through the call, so its result may be out of date when the agent gets it. */
  *perform<Value>(typicalMs: number, effect: () => Value): Task<Value> {
    const { steady, random } = this.#ports;
    const halfMs = (steady ? typicalMs : random.longTail(typicalMs, 8 * typicalMs)) / 2;
    yield* sleep(this.timers, halfMs);
    const value = effect();
    yield* sleep(this.timers, halfMs);
    return value;
  }

  /** Waits for a component of the host that responds on its own. */
  wait<Value = void>(begin: (respond: (value: Value) => void) => void): Task<Value> {
    return call((done) => begin((value) => this.#agent.whenAwake(() => done({ ok: true, value }))));
  }
}
