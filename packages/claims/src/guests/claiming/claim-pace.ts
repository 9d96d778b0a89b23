/**
 * Paces claims in batches, according to how fast the voters reply.
 *
 * Renewals wait in the same queues as claims, so hosts that claim all their guests at once would lose their leases at
 * slow voters. A batch that completes quickly is followed immediately by a larger one; a slow batch is followed by a
 * pause and a smaller one.
 */

import type { Now } from "../../base/time.ts";
import type { Profile } from "../../base/types.ts";
import { guestsPerMessage } from "../../formats/messages.ts";

/**
 * The size of the first and of the smallest batch, and the increase after each fast one. A ballot and its gossip cost
 * almost the same for fewer guests, so smaller batches would add load. But the voters get the batches of all hosts.
 */
const stepFor = (hosts: number) => Math.min(16, Math.max(8, Math.floor(192 / hosts)));

export class ClaimPace {
  #step = stepFor(1);
  #size = this.#step;
  #begun = 0;
  #beganMs = 0;
  #pauseEndsMs = Number.POSITIVE_INFINITY;

  get freeSlots(): number {
    return this.#size - this.#begun;
  }

  /** When the current pause ends (boot time). */
  get nextMs(): number {
    return this.#pauseEndsMs;
  }

  onFleetSize(hosts: number): void {
    this.#step = stepFor(hosts);
    if (this.#begun === 0) this.#size = this.#step;
  }

  begin(now: Now): void {
    if (this.#begun === 0) this.#beganMs = now.bootMs;
    this.#begun += 1;
  }

  /** Call whenever no claim is in progress. `isBusy` (guests are starting, or renewals are late) extends the pause. */
  idle(now: Now, { renewMs, fenceMs }: Pick<Profile, "renewMs" | "fenceMs">, isBusy = false): void {
    const [tookMs, step] = [now.bootMs - this.#beganMs, this.#step];
    if (this.#begun === 0) return;
    if (this.freeSlots > 0) this.#open(step);
    else if (now.bootMs >= this.#pauseEndsMs && isBusy) this.#pauseEndsMs = now.bootMs + renewMs / 4;
    else if (now.bootMs >= this.#pauseEndsMs) this.#open(Math.max(step, Math.floor(this.#size / 2)));
    else if (tookMs <= renewMs / 4) this.#open(Math.min(guestsPerMessage, this.#size + step));
    else this.#pauseEndsMs = Math.min(this.#pauseEndsMs, now.bootMs + Math.min(tookMs, fenceMs));
  }

  #open(size: number): void {
    this.#size = size;
    this.#begun = 0;
    this.#pauseEndsMs = Number.POSITIVE_INFINITY;
  }
}
