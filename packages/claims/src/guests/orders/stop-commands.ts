/**
 * Writes an operator's stop or start into the guest's register (protocol, step 15). Until its ballot succeeds, a
 * command exists only in memory and has no effect, so one that fails cannot return with its host.
 */

import type { Now } from "../../base/time.ts";
import type { GuestId } from "../../base/types.ts";
import type { Outcome } from "../../claimant/proposal.ts";
import { type StopOrder, stopCommandMs } from "../../formats/hold-messages.ts";
import { slotRegister } from "../../formats/orders.ts";
import { type ControllerContext, stateOf } from "../context.ts";
import { refreshAt } from "../state/claim.ts";

interface Pending {
  readonly order: StopOrder;
  readonly untilMs: number;
  retryAtMs: number;
}

export class StopCommands {
  readonly #context: ControllerContext;
  readonly #pending = new Map<GuestId, Pending>();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  get pending(): readonly StopOrder[] {
    return [...this.#pending.values()].map(({ order }) => order);
  }

  /** When the next {@link tick} is due (boot time). */
  get nextMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [guest, { untilMs, retryAtMs }] of this.#pending)
      nextMs = Math.min(nextMs, untilMs, this.#context.claimant.isProposing(guest) ? untilMs : retryAtMs);
    return nextMs;
  }

  /** Queues a command, in place of any earlier one about the same guest. */
  begin(command: StopOrder, now: Now): void {
    const { claimant, holds, rules } = this.#context;
    const { guest } = command;
    const highest = Math.max(holds.stops.highestSerial, this.#pending.get(guest)?.order.serial ?? 0);
    const order = { ...command, serial: Math.max(command.serial, highest + 1) };
    if (!rules.awaitsStopBallot()) holds.stops.merge([order], now);
    holds.stops.noteCommand(order);
    claimant.abandonStop(guest);
    this.#pending.set(guest, { order, untilMs: now.bootMs + stopCommandMs, retryAtMs: now.bootMs });
  }

  /** Proposes the pending commands. Each waits for any other proposal of this host for the same register. */
  tick(now: Now): void {
    for (const [guest, { order, untilMs, retryAtMs }] of this.#pending) {
      if (now.bootMs >= untilMs) this.#end(guest, now);
      else if (now.bootMs >= retryAtMs) this.#context.claimant.propose(guest, { kind: "stop", order });
    }
  }

  /** Handles the outcomes of commands, and returns the others. Must precede {@link tick}. */
  onOutcomes(outcomes: readonly Outcome[], now: Now): readonly Outcome[] {
    for (const outcome of outcomes) {
      const pending = outcome.intent === "stop" ? this.#pending.get(outcome.guest) : undefined;
      if (pending === undefined) continue;
      if (outcome.kind === "failed") pending.retryAtMs = outcome.retryAtMs;
      else this.#end(outcome.guest, now);
      this.#resumeGuest(outcome.guest, now);
    }
    return outcomes.filter(({ intent }) => intent !== "stop");
  }

  #end(guest: GuestId, now: Now): void {
    this.#pending.delete(guest);
    this.#context.claimant.abandonStop(guest);
    this.#resumeGuest(guest, now);
  }

  /** Evaluates the guest again, because its own proposals were dropped while the command used its register. */
  #resumeGuest(guest: GuestId, now: Now): void {
    if (guest === slotRegister) return;
    const g = stateOf(this.#context, guest);
    if (g.isVersionPending) refreshAt(g, now.bootMs);
    this.#context.touch(g);
  }
}
