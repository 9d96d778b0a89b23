/**
 * Simulates a host's two clocks and their errors.
 *
 * The *boot-time* clock counts all time since boot, including suspension. The *monotonic* clock stops while the host is
 * frozen. Both run at a rate that differs from true time by at most rho, unless a fault exceeds that. Both restart at a
 * small number at each boot, so an absolute time from an earlier boot is meaningless.
 */
export interface Reading {
  readonly bootMs: number;
  /** The monotonic clock, which lags {@link bootMs} by the time that the host was frozen. */
  readonly monotonicMs: number;
}

export class HostClock {
  #rate: number;
  #anchorTrueMs: number;
  #anchorBootMs: number;
  #sleptMs = 0;
  #frozenSinceMs: number | undefined;

  constructor(rate: number, nowMs: number, offsetMs: number) {
    this.#rate = rate;
    this.#anchorTrueMs = nowMs;
    this.#anchorBootMs = offsetMs;
  }

  get rate(): number {
    return this.#rate;
  }

  bootMs(trueMs: number): number {
    return this.#anchorBootMs + (trueMs - this.#anchorTrueMs) * this.#rate;
  }

  monotonicMs(trueMs: number): number {
    const until = this.#frozenSinceMs === undefined ? trueMs : this.#frozenSinceMs;
    return this.bootMs(until) - this.#sleptMs;
  }

  trueMsAtBoot(bootMs: number): number {
    return this.#anchorTrueMs + (bootMs - this.#anchorBootMs) / this.#rate;
  }

  reboot(trueMs: number, offsetMs: number): void {
    this.#anchorTrueMs = trueMs;
    this.#anchorBootMs = offsetMs;
    this.#sleptMs = 0;
    this.#frozenSinceMs = undefined;
  }

  /** Changes the rate from now on, without a jump. */
  setRate(trueMs: number, rate: number): void {
    this.#anchorBootMs = this.bootMs(trueMs);
    this.#anchorTrueMs = trueMs;
    this.#rate = rate;
  }

  freeze(trueMs: number): void {
    this.#frozenSinceMs ??= trueMs;
  }

  /** `blind` means that an outer hypervisor paused the host with all its clocks, so that neither has advanced. */
  thaw(trueMs: number, blind: boolean): void {
    const since = this.#frozenSinceMs;
    if (since === undefined) return;
    this.#frozenSinceMs = undefined;
    const lost = (trueMs - since) * this.#rate;
    if (blind) this.#anchorBootMs -= lost;
    else this.#sleptMs += lost;
  }
}
