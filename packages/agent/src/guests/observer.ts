/**
 * Keeps the protocol's picture of the hypervisors true: asks when something happened, and from time to time in any case.
 *
 * Before the next list three times as long is waited as one took to make and to tell, so that looking never takes more than a quarter of
 * the agent's or the hypervisor's time.
 */
import { ObservationOrder } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import type { HostLook } from "./host-hypervisors.ts";

export interface ObserverDependencies {
  readonly look: () => Promise<HostLook>;
  readonly onLook: (look: HostLook) => void;
  /** Whether all hypervisors answer; with the reason when not. Told at every look. */
  readonly onReach: (problem: string | undefined) => void;
  /** Time between two looks when nothing happens, ms. */
  readonly idleMs: () => number;
}

/** A hypervisor that does not answer is asked again this soon, and later with each further time. */
const retryFirstMs = 250;
const retryMaxMs = 2_000;

/**
 * How much longer than a look the rest after it is, and how long it is at most: the protocol repeats force whose effect it does
 * not see within a second.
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
    if (!this.#stopped && this.#order.request()) this.#plan(Math.max(0, this.#restUntilMs - performance.now()));
  }

  /** An act ended; `tell` hands its end to the protocol, now or after the list that is being made. */
  actEnded(tell: () => void): void {
    this.#order.actEnded(tell);
    this.request();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #plan(waitMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#look(), waitMs);
  }

  async #look(): Promise<void> {
    if (!this.#order.request() || this.#stopped) return;
    this.#order.begin();
    const began = performance.now();
    const found = await this.#deps.look().then(
      (look) => ({ look }),
      (error: unknown) => ({ problem: reasonOf(error) }),
    );
    if (this.#stopped) return;
    const again = this.#order.end(() => this.#tell(found));
    const now = performance.now();
    this.#restUntilMs = now + Math.min(restMaxMs, restFactor * (now - began));
    this.#planNext(again);
  }

  #tell(found: { readonly look: HostLook } | { readonly problem: string }): void {
    if ("look" in found) {
      this.#failures = 0;
      this.#deps.onReach(undefined);
      this.#deps.onLook(found.look);
    } else {
      this.#failures += 1;
      this.#deps.onReach(found.problem);
    }
  }

  #planNext(again: boolean): void {
    if (this.#failures > 0) this.#plan(Math.min(retryMaxMs, retryFirstMs * 2 ** (this.#failures - 1)));
    else if (again) this.#plan(Math.max(0, this.#restUntilMs - performance.now()));
    else this.#plan(this.#deps.idleMs());
  }
}
