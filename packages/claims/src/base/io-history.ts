/** What is seen of one guest's I/O to a store whose probe fails. */
export interface IoSample {
  /** The number of requests that have succeeded. Undefined if the hypervisor does not tell, as when QEMU is blocked. */
  readonly completed: number | undefined;
  /**
   * Whether the guest's own path to the store gets no answer. This tells a stalled guest from an idle one. It is always
   * true for a mount or a device, because the failing probe takes the same path.
   */
  readonly isUnanswered: boolean;
}

export class IoHistory {
  readonly #minimumMs: number;
  #completed: number | undefined;
  #stall: { readonly sinceMs: number; readonly untilMs: number } | undefined;

  /** A stall counts after most of a probe period, so that a short gap between two requests raises no alarm. */
  constructor(probePeriodMs: number) {
    this.#minimumMs = 0.6 * probePeriodMs;
  }

  get stalledMs(): number | undefined {
    const ms = this.#stall === undefined ? 0 : this.#stall.untilMs - this.#stall.sinceMs;
    return ms < this.#minimumMs ? undefined : ms;
  }

  add({ completed = this.#completed, isUnanswered }: IoSample, atMs: number): void {
    const hasProgressed = completed !== (this.#completed ?? completed);
    const sinceMs = hasProgressed ? atMs : (this.#stall?.sinceMs ?? atMs);
    this.#completed = completed;
    this.#stall = isUnanswered ? { sinceMs, untilMs: atMs } : undefined;
  }
}
