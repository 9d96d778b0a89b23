/** Decides which guests a cordon keeps from a host: all but those that the host was the last to own and to run. */
import type { HostEvent } from "@berth/claims";
import type { AgentProcess } from "../host/agent-process.ts";
import type { Machine } from "../host/machine.ts";
import type { ChosenClaim } from "./claims.ts";
import type { ObservedFleet } from "./observed-fleet.ts";

interface LastCommand {
  readonly isCordon: boolean;
  readonly atMs: number;
  readonly agent: AgentProcess | undefined;
}

export class CordonOracle {
  readonly #fleet: ObservedFleet;
  readonly #commands = new Map<Machine, LastCommand>();
  readonly #lastRanOn = new Map<string, Machine>();

  constructor(fleet: ObservedFleet) {
    this.#fleet = fleet;
  }

  delivered(machine: Machine, event: HostEvent): void {
    if (event.kind !== "operator" || (event.command.kind !== "cordon" && event.command.kind !== "uncordon")) return;
    const isCordon = event.command.kind === "cordon";
    this.#commands.set(machine, { isCordon, atMs: this.#fleet.queue.nowMs, agent: machine.agent });
  }

  /** Records that the guest executes on its owner. */
  ran(guest: string, machine: Machine): void {
    this.#lastRanOn.set(guest, machine);
  }

  chosen(guest: string, { value: { owner } }: ChosenClaim): void {
    if (owner !== null && owner !== this.#lastRanOn.get(guest)?.identity) this.#lastRanOn.delete(guest);
  }

  keepsFrom(machine: Machine, guest: string): boolean {
    return this.#isCordoned(machine) && this.#lastRanOn.get(guest) !== machine;
  }

  wasEverCordonedSince(machine: Machine, sinceMs: number): boolean {
    return this.#isCordoned(machine) || (this.#commands.get(machine)?.atMs ?? Number.NEGATIVE_INFINITY) >= sinceMs;
  }

  wasAlwaysCordonedSince(machine: Machine, sinceMs: number): boolean {
    const command = this.#commands.get(machine);
    return command?.isCordon === true && command.atMs < sinceMs && this.#isCordoned(machine);
  }

  /** An agent accepts the command before its disk has it, so only the disk shows what has outlived that agent. */
  #isCordoned(machine: Machine): boolean {
    const command = this.#commands.get(machine);
    return command?.agent?.alive === true ? command.isCordon : machine.disk.records.has("cordon");
  }
}
