/**
 * The order of looks at a hypervisor and ends of acts.
 *
 * A list says nothing of an act that ended after it was asked for. So acts that end while a list is being made wait until it is
 * through, and then the next list is asked for: every list that is handed over was asked for after every end that was handed over
 * before. At most one list is being made at a time.
 */
export class ObservationOrder {
  readonly #ended: (() => void)[] = [];
  #looking = false;
  #again = false;

  /** Whether a list may be asked for now; otherwise one follows the present one. */
  request(): boolean {
    if (this.#looking) this.#again = true;
    return !this.#looking;
  }

  /** A list is being made from now on. */
  begin(): void {
    this.#looking = true;
    this.#again = false;
  }

  /** `tell` hands the end of an act over: now, or after the list that is being made. */
  actEnded(tell: () => void): void {
    if (this.#looking) this.#ended.push(tell);
    else tell();
  }

  /** The list is made, or failed: `tell` hands it over, then come the ends that waited. @returns whether to look again soon */
  end(tell: () => void): boolean {
    this.#looking = false;
    tell();
    const ends = this.#ended.splice(0);
    for (const each of ends) each();
    return this.#again || ends.length > 0;
  }
}
