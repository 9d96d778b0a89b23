import { setTimeout as wait } from "node:timers/promises";

const pacedForMs = 60_000;

/** EC2 limits each API action separately. Once an action is throttled, its calls are sent one interval apart. */
export class CallPacing {
  readonly #intervalMs: number;
  readonly #paced = new Map<string, { nextMs: number; untilMs: number }>();

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  async awaitSlot(action: string): Promise<void> {
    const paced = this.#paced.get(action);
    const nowMs = performance.now();
    if (paced === undefined || nowMs > paced.untilMs) return;
    const slotMs = Math.max(nowMs, paced.nextMs);
    paced.nextMs = slotMs + this.#intervalMs;
    await wait(slotMs - nowMs);
  }

  throttled(action: string): void {
    const nowMs = performance.now();
    const nextMs = Math.max(nowMs + this.#intervalMs, this.#paced.get(action)?.nextMs ?? 0);
    this.#paced.set(action, { nextMs, untilMs: nowMs + pacedForMs });
  }
}
