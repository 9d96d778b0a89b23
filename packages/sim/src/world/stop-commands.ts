import { stopCommandMs } from "@berth/claims";
import { type KnownStop, lastStopOrder, stopOutcome } from "@berth/fleet/membership/stops";
import type { AgentProcess } from "../host/agent-process.ts";
import type { Machine } from "../host/machine.ts";
import type { StopRequest } from "../oracle/stops.ts";
import type { Fleet } from "./fleet.ts";
import { operatorName, submit } from "./requests.ts";

const pollMs = 50;

interface Pending {
  readonly request: StopRequest;
  readonly machine: Machine;
  readonly agent: AgentProcess;
  readonly issued: KnownStop | undefined;
}

/** Runs `berth stop` and `berth start`, and reports their answers to the oracle. */
export class StopCommands {
  readonly #fleet: Fleet;
  #pending: Pending[] = [];

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /** Stops the guest, indefinitely unless `forMs` is given. A duration of 0 starts it. */
  order(machine: Machine, guest: string, forMs: number | undefined): void {
    const fleet = this.#fleet;
    const { agent } = machine;
    const request = fleet.oracle.stops.asked(guest, forMs);
    const command = { guest, operator: operatorName };
    const end = forMs === undefined ? {} : { seconds: forMs / 1_000 };
    const plan = submit(
      fleet,
      machine,
      forMs === 0 ? { kind: "start", ...command } : { kind: "stop", ...command, ...end },
    );
    if (plan === undefined || agent === undefined) fleet.oracle.stops.refused(request);
    else if (plan.steps.length === 0) fleet.oracle.stops.answered(request, true);
    else {
      const issued = lastStopOrder(agent.core.stops(machine.now(), guest), guest);
      if (this.#pending.push({ request, machine, agent, issued }) === 1) this.#pollLater();
    }
  }

  #pollLater(): void {
    this.#fleet.queue.after(pollMs, () => this.#poll(), undefined);
  }

  #poll(): void {
    const fleet = this.#fleet;
    const unanswered: Pending[] = [];
    for (const [machine, commands] of Map.groupBy(this.#pending, (pending) => pending.machine)) {
      const known = machine.isResponsive ? machine.agent?.core.stops(machine.now()) : undefined;
      for (const pending of commands) {
        const { request, agent, issued } = pending;
        const isLost = !agent.alive || issued === undefined;
        const outcome = isLost ? "lost" : known === undefined ? "pending" : stopOutcome(known, issued);
        const isConfirmed = outcome === "confirmed";
        if (outcome === "pending" && fleet.queue.nowMs < request.askedMs + stopCommandMs) {
          unanswered.push(pending);
          continue;
        }
        const what = `${request.isStop ? "stop" : "start"} of ${request.guest}`;
        fleet.log(machine.name, `the ${what} is ${isConfirmed ? "confirmed" : "not confirmed"}`);
        fleet.oracle.stops.answered(request, isConfirmed);
      }
    }
    this.#pending = unanswered;
    if (unanswered.length > 0) this.#pollLater();
  }
}
