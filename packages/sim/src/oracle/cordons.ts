/** Decides which guests a cordon keeps from a host: all but those that the host was the last to own and to run. */
import type { HostEvent, PromisedGuest } from "@berth/claims";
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
  readonly #lastRanOn = new Map<string, { readonly machine: Machine; readonly atMs: number }>();

  constructor(fleet: ObservedFleet) {
    this.#fleet = fleet;
  }

  delivered(machine: Machine, event: HostEvent): void {
    if (event.kind === "policy") this.#forgetDropped(machine, event.guests);
    if (event.kind !== "operator" || (event.command.kind !== "cordon" && event.command.kind !== "uncordon")) return;
    const isCordon = event.command.kind === "cordon";
    this.#commands.set(machine, { isCordon, atMs: this.#fleet.queue.nowMs, agent: machine.agent });
  }

  /** Records that the guest executes on its owner. */
  ran(guest: string, machine: Machine): void {
    // Of two copies in gossip mode, the one that began last need not be the one that stays.
    if (this.#fleet.oracle.executions.copiesOf(guest).length > 1) this.#lastRanOn.delete(guest);
    else this.#lastRanOn.set(guest, { machine, atMs: this.#fleet.queue.nowMs });
  }

  /** No register shows that another host has taken the guest over. */
  ranInGossipMode(guest: string, machine: Machine): void {
    if (this.#lastRanOn.get(guest)?.machine !== machine) this.#lastRanOn.delete(guest);
  }

  chosen(guest: string, { value: { owner } }: ChosenClaim): void {
    if (owner !== null && owner !== this.#lastRanOn.get(guest)?.machine.identity) this.#lastRanOn.delete(guest);
  }

  /** The next guest of this name is a new one, which no host has run. */
  deleted(guest: string): void {
    this.#lastRanOn.delete(guest);
  }

  keepsFrom(machine: Machine, guest: string): boolean {
    const run = this.#lastRanOn.get(guest);
    const isRemembered = run?.machine === machine && run.atMs > machine.wipedAtMs;
    return this.#isCordoned(machine) && !isRemembered;
  }

  wasEverCordonedSince(machine: Machine, sinceMs: number): boolean {
    return this.#isCordoned(machine) || (this.#commands.get(machine)?.atMs ?? Number.NEGATIVE_INFINITY) >= sinceMs;
  }

  wasAlwaysCordonedSince(machine: Machine, sinceMs: number): boolean {
    const command = this.#commands.get(machine);
    return command?.isCordon === true && command.atMs < sinceMs && this.#isCordoned(machine);
  }

  /** Where retention is short, a guest that leaves policy is forgotten, and is a new guest when it returns. */
  #forgetDropped(machine: Machine, promised: readonly PromisedGuest[]): void {
    if (this.#fleet.spec.settings?.retentionMs === undefined) return;
    for (const [name, run] of this.#lastRanOn)
      if (run.machine === machine && !promised.some(({ guest }) => guest === name)) this.#lastRanOn.delete(name);
  }

  /** An agent accepts the command before its disk has it, so only the disk shows what has outlived that agent. */
  #isCordoned(machine: Machine): boolean {
    const command = this.#commands.get(machine);
    return command?.agent?.alive === true ? command.isCordon : machine.disk.records.has("cordon");
  }
}
