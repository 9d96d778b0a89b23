import type { ConnectionBreaks, PathStatus } from "../peer-network.ts";
import type { PathReport } from "../schemas/path-schema.ts";

/** An address counts as lost after this long, which is time for several dials. */
const lostAfterMs = 5_000;
/** A link flaps when this many connections over one address break within the window. */
const flapsMin = 4;
const flapWindowMs = 600_000;

/** Which of one host's addresses are reached. An address that was never reached is not lost: it may not be meant to work. */
export class AddressStates {
  /** Undefined while the address is up. */
  readonly #downSinceMs = new Map<string, number | undefined>();
  readonly #worked = new Set<string>();

  /** @returns whether that is a change */
  set(address: string, isUp: boolean, nowMs: number): boolean {
    if (this.#downSinceMs.has(address) && isUp === (this.#downSinceMs.get(address) === undefined)) return false;
    this.#downSinceMs.set(address, isUp ? undefined : nowMs);
    if (isUp) this.#worked.add(address);
    return true;
  }

  markWorked(address: string): void {
    this.#worked.add(address);
  }

  hasWorked(address: string): boolean {
    return this.#worked.has(address);
  }

  /** Forgets all other addresses. @returns whether that is a change */
  retain(addresses: readonly string[]): boolean {
    const before = this.#downSinceMs.size;
    for (const known of [this.#downSinceMs, this.#worked])
      for (const address of known.keys()) if (!addresses.includes(address)) known.delete(address);
    return this.#downSinceMs.size < before;
  }

  /** What was seen before the peer was away says nothing about now. */
  reset(): void {
    this.#downSinceMs.clear();
  }

  /** Takes the states from the peer that dials. Whichever of the two has run for longer knows what has worked. */
  adopt(paths: PathReport["paths"], nowMs: number): void {
    for (const address of this.#downSinceMs.keys())
      if (!paths.some((path) => path.address === address)) this.#downSinceMs.delete(address);
    for (const { address, isUp, hasWorked } of paths) {
      this.set(address, isUp, nowMs);
      if (hasWorked) this.#worked.add(address);
    }
    if (this.#worked.size > 64) this.retain(paths.map(({ address }) => address));
  }

  report(): PathReport["paths"] {
    return [...this.#downSinceMs].map(([address, sinceMs]) => {
      return { address, isUp: sinceMs === undefined, hasWorked: this.hasWorked(address) };
    });
  }

  statuses(host: string, nowMs: number): PathStatus[] {
    return [...this.#downSinceMs].map(([address, sinceMs]) => {
      if (sinceMs === undefined) return { host, address, state: "up" };
      return { host, address, state: this.hasWorked(address) && nowMs - sinceMs >= lostAfterMs ? "lost" : "down" };
    });
  }
}

/** Connections to one peer that the network broke. */
export class BreakHistory {
  #breaks: { readonly address: string; readonly atMs: number }[] = [];
  #life: number | undefined;

  add(address: string, nowMs: number): void {
    this.#breaks = [...this.#recent(nowMs), { address, atMs: nowMs }];
  }

  /** A host that reboots breaks its connections too. */
  greeted(life: number): void {
    if (life !== this.#life) this.#breaks = [];
    this.#life = life;
  }

  flapping(nowMs: number): ConnectionBreaks[] {
    return [...Map.groupBy(this.#recent(nowMs), ({ address }) => address)]
      .map(([address, { length }]) => ({ address, count: length, withinMs: flapWindowMs }))
      .filter(({ count }) => count >= flapsMin);
  }

  #recent(nowMs: number) {
    return this.#breaks.filter(({ atMs }) => nowMs - atMs < flapWindowMs);
  }
}
