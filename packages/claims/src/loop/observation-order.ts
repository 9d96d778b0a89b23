/**
 * Orders hypervisor observations relative to action results.
 *
 * An observation may not reflect an action that ended after it was requested. So results that arrive during an
 * observation are held until it completes, and another observation follows. Every delivered observation was thus
 * requested after all previously delivered results. At most one observation is in progress.
 */
export class ObservationOrder {
  readonly #ended: (() => void)[] = [];
  #looking = false;
  #again = false;

  /** Returns whether an observation may begin. If not, another is requested after the current one. */
  request(): boolean {
    if (this.#looking) this.#again = true;
    return !this.#looking;
  }

  begin(): void {
    this.#looking = true;
    this.#again = false;
  }

  /** Calls `deliver` for an action's result: immediately, or after the observation in progress. */
  actEnded(tell: () => void): void {
    if (this.#looking) this.#ended.push(tell);
    else tell();
  }

  /**
   * Ends an observation, successful or not: calls `deliver`, then delivers the held results. @returns whether to
   * observe again soon
   */
  end(tell: () => void): boolean {
    this.#looking = false;
    tell();
    const ends = this.#ended.splice(0);
    for (const each of ends) each();
    return this.#again || ends.length > 0;
  }
}
