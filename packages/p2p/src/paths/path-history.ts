import type { ConnectionBreaks, PathStatus } from "../peer-network.ts";
import type { PathReport } from "../schemas/path-schema.ts";

/** An address counts as lost after being down this long, which allows for several dials. */
const lostAfterMs = 5_000;
/** A link flaps when this many connections over one address break within the window. */
const flapsMin = 4;
const flapWindowMs = 600_000;

/** An address that never worked is not reported as lost, because it may not be meant to work. */
export class AddressStates {
  /** When each address went down. The value is undefined while the address is up. */
  readonly #downSinceMs = new Map<string, number | undefined>();
  readonly #worked = new Set<string>();

  /** Records an address's state and returns whether it changed. */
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

  /** Forgets all addresses except these, and returns whether any state was removed. */
  retain(addresses: readonly string[]): boolean {
    const before = this.#downSinceMs.size;
    for (const known of [this.#downSinceMs, this.#worked])
      for (const address of known.keys()) if (!addresses.includes(address)) known.delete(address);
    return this.#downSinceMs.size < before;
  }

  /** The states are stale after a reconnect. The record of which addresses have worked is kept. */
  reset(): void {
    this.#downSinceMs.clear();
  }

  /** Adopts the dialing peer's states. `hasWorked` is merged, because either host may have restarted. */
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

export class BreakHistory {
  #breaks: { readonly address: string; readonly atMs: number }[] = [];
  #life: number | undefined;

  add(address: string, nowMs: number): void {
    this.#breaks = [...this.#recent(nowMs), { address, atMs: nowMs }];
  }

  /** Clears the history when the peer starts a new agent run, because a reboot also breaks connections. */
  onHello(life: number): void {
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
