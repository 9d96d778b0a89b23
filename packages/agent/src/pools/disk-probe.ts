/** Finds the volumes whose disk is dead. Each read starts programs, so their number must not grow faster than the volumes'. */

const periodMs = 10_000;

/**
 * In each period it reads one volume that works and one that has failed. Volumes usually share a disk, so once the
 * result for one has changed, it reads the others that had the same result.
 */
export class DiskProbe<Volume extends { readonly name: string }> {
  readonly #hasReadError: (volume: Volume) => Promise<boolean>;
  readonly #isReadable: (volume: Volume) => boolean;
  readonly #failed = new Set<string>();
  readonly #due = new Set<string>();
  #turn = 0;
  #nextTurnMs = 0;

  constructor(hasReadError: (volume: Volume) => Promise<boolean>, isReadable: (volume: Volume) => boolean) {
    this.#hasReadError = hasReadError;
    this.#isReadable = isReadable;
  }

  hasFailed(name: string): boolean {
    return this.#failed.has(name);
  }

  /** The next pass reads the volume, unless it is known to have failed. */
  suspect(name: string): void {
    if (!this.hasFailed(name)) this.#due.add(name);
  }

  forget(name: string): void {
    this.#failed.delete(name);
    this.#due.delete(name);
  }

  /** Returns whether the read has failed. */
  async read(volume: Volume): Promise<boolean> {
    const hasFailed = await this.#hasReadError(volume);
    this.forget(volume.name);
    if (hasFailed) this.#failed.add(volume.name);
    return hasFailed;
  }

  async pass(volumes: readonly Volume[], nowMs: number): Promise<void> {
    const withResult = (hasFailed: boolean) => volumes.filter(({ name }) => this.hasFailed(name) === hasFailed);
    if (nowMs >= this.#nextTurnMs) {
      this.#nextTurnMs = nowMs + periodMs;
      this.#turn += 1;
      for (const group of [false, true].map((hasFailed) => withResult(hasFailed).filter(this.#isReadable))) {
        const next = group[this.#turn % group.length];
        if (next !== undefined) this.#due.add(next.name);
      }
    }
    for (const volume of volumes) {
      if (!this.#due.has(volume.name) || !this.#isReadable(volume)) continue;
      const hadFailed = this.hasFailed(volume.name);
      if ((await this.read(volume)) !== hadFailed) for (const { name } of withResult(hadFailed)) this.#due.add(name);
    }
  }
}
