import { type HostEvent, requestKey } from "@berth/claims";
import type { EventQueue } from "../time/event-queue.ts";

/** What a busy voter needs for each PREPARE, ACCEPT and FENCE. It serves none before `fromMs` (true time). */
export interface RequestCost {
  readonly requestMs: number;
  readonly fromMs: number;
}

type Received = Extract<HostEvent, { kind: "message" }>;

/**
 * Serves a voter's requests one after another, while renewals and all other messages pass them. Like the agent's inbox,
 * it drops a retransmission whose original is still waiting.
 */
export class RequestQueue {
  readonly #queue: EventQueue;
  readonly #deliver: (event: Received) => void;
  readonly #waiting = new Set<string | undefined>();
  #busyUntilMs = 0;

  constructor(queue: EventQueue, deliver: (event: Received) => void) {
    this.#queue = queue;
    this.#deliver = deliver;
  }

  take(event: Received, cost: RequestCost | undefined): void {
    const key = cost && requestKey(event.from, event.message);
    if (cost === undefined || (key === undefined && event.message.kind !== "fence")) {
      this.#deliver(event);
      return;
    }
    if (key !== undefined && this.#waiting.has(key)) return;
    this.#waiting.add(key);
    this.#busyUntilMs = Math.max(this.#busyUntilMs, cost.fromMs, this.#queue.nowMs) + cost.requestMs;
    const serve = (): void => {
      this.#waiting.delete(key);
      this.#deliver(event);
    };
    this.#queue.at(this.#busyUntilMs, serve, undefined);
  }
}
