import { setTimeout as wait } from "node:timers/promises";

/** How long a kind of call stays paced after it was last throttled. */
const pacedForMs = 60_000;

/** EC2 limits each kind of call separately. Once one is throttled, its calls go out one interval apart instead of together. */
export class CallPacing {
  readonly #intervalMs: number;
  readonly #paced = new Map<string, { nextMs: number; untilMs: number }>();

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  async awaitTurn(action: string): Promise<void> {
    const paced = this.#paced.get(action);
    const nowMs = performance.now();
    if (paced === undefined || nowMs > paced.untilMs) return;
    const turnMs = Math.max(nowMs, paced.nextMs);
    paced.nextMs = turnMs + this.#intervalMs;
    await wait(turnMs - nowMs);
  }

  throttled(action: string): void {
    const nowMs = performance.now();
    const nextMs = Math.max(nowMs + this.#intervalMs, this.#paced.get(action)?.nextMs ?? 0);
    this.#paced.set(action, { nextMs, untilMs: nowMs + pacedForMs });
  }
}
