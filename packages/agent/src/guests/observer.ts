/** Polls after events and at a fixed interval. Pauses keep polling to about a quarter of the agent's time at most. */
import { ObservationOrder } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import type { PollResult } from "./host-hypervisors.ts";

export interface ObserverDependencies {
  readonly poll: () => Promise<PollResult>;
  readonly onPoll: (result: PollResult) => void;
  /** Called after every poll with the reason why a hypervisor did not respond, or with undefined if all did. */
  readonly onReachability: (problem: string | undefined) => void;
  readonly idleMs: () => number;
}

const retryFirstMs = 250;
const retryMaxMs = 2_000;

/**
 * The pause after a poll, as a multiple of the poll's duration. It is capped at `restMaxMs`, because the protocol
 * repeats a suspend or destroy whose effect it does not see within a second.
 */
const restFactor = 3;
const restMaxMs = 300;

export class Observer {
  readonly #deps: ObserverDependencies;
  readonly #order = new ObservationOrder();
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;
  #failures = 0;
  #restUntilMs = 0;

  constructor(deps: ObserverDependencies) {
    this.#deps = deps;
  }

  request(): void {
    if (!this.#stopped && this.#order.request()) this.#schedule(Math.max(0, this.#restUntilMs - performance.now()));
  }

  /** `report` passes the result to the protocol. It is called now, or after the poll in progress. */
  actionEnded(report: () => void): void {
    this.#order.actionEnded(report);
    this.request();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #schedule(waitMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#poll(), waitMs);
  }

  async #poll(): Promise<void> {
    if (!this.#order.request() || this.#stopped) return;
    this.#order.begin();
    const began = performance.now();
    const found = await this.#deps.poll().then(
      (result) => ({ look: result }),
      (error: unknown) => ({ problem: reasonOf(error) }),
    );
    if (this.#stopped) return;
    const again = this.#order.end(() => this.#report(found));
    const now = performance.now();
    this.#restUntilMs = now + Math.min(restMaxMs, restFactor * (now - began));
    this.#scheduleNext(again);
  }

  #report(found: { readonly look: PollResult } | { readonly problem: string }): void {
    if ("look" in found) {
      this.#failures = 0;
      this.#deps.onReachability(undefined);
      this.#deps.onPoll(found.look);
    } else {
      this.#failures += 1;
      this.#deps.onReachability(found.problem);
    }
  }

  #scheduleNext(again: boolean): void {
    if (this.#failures > 0) this.#schedule(Math.min(retryMaxMs, retryFirstMs * 2 ** (this.#failures - 1)));
    else if (again) this.#schedule(Math.max(0, this.#restUntilMs - performance.now()));
    else this.#schedule(this.#deps.idleMs());
  }
}
