/**
 * Orders hypervisor observations relative to action results.
 *
 * An observation may not reflect an action that ended after it was requested. So results that arrive during an
 * observation are held until it completes, and another observation follows. Every delivered observation was thus
 * requested after all previously delivered results. At most one observation is in progress.
 */
export class ObservationOrder {
  readonly #ended: (() => void)[] = [];
  #observing = false;
  #again = false;

  /** Returns whether an observation may begin. If not, another is requested after the current one. */
  request(): boolean {
    if (this.#observing) this.#again = true;
    return !this.#observing;
  }

  begin(): void {
    this.#observing = true;
    this.#again = false;
  }

  /** Calls `deliver` for an action's result: immediately, or after the observation in progress. */
  actionEnded(deliver: () => void): void {
    if (this.#observing) this.#ended.push(deliver);
    else deliver();
  }

  /** Call whether or not the observation succeeded. @returns whether to observe again soon */
  end(deliver: () => void): boolean {
    this.#observing = false;
    deliver();
    const ends = this.#ended.splice(0);
    for (const each of ends) each();
    return this.#again || ends.length > 0;
  }
}
