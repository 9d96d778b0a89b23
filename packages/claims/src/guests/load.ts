/**
 * Tracks this host's load: the number of guests, their promised memory, and the memory reserved for pending starts. It
 * is updated after each guest's evaluation, so that the placement of many guests in one step accounts for the claims
 * begun earlier in that step.
 */
import type { Claimant } from "../claimant/claimant.ts";
import type { LocalState } from "./context.ts";
import { type Counted, effectivePromise, type GuestState, isActive } from "./state.ts";

const names = ["load", "memoryPendingKib", "memoryPromisedKib", "claiming", "starting"] as const;

/** Keeps {@link LocalState.load} and the related counters up to date. */
export class LoadCount {
  readonly #claimant: Pick<Claimant, "isTrying">;
  readonly #here: LocalState;
  /**
   * The values last advertised. A claim counts as load before it is won, so changes are detected against these values.
   */
  #told = { load: 0, memoryPendingKib: 0, memoryPromisedKib: 0 };

  constructor(components: { readonly claimant: Pick<Claimant, "isTrying">; readonly here: LocalState }) {
    this.#claimant = components.claimant;
    this.#here = components.here;
  }

  /** Updates the counters for one guest. */
  count(g: GuestState): void {
    const claiming = g.phase === "claiming" && this.#claimant.isTrying(g.guest);
    const load = g.claim.is === "owned" || g.claim.is === "adopting" || claiming || g.arrival !== undefined ? 1 : 0;
    const waits = load === 1 && !isActive(g);
    const memoryPromisedKib = load === 1 ? (effectivePromise(g)?.memoryKib ?? 0) : 0;
    const memoryPendingKib = waits ? memoryPromisedKib : 0;
    const starting = Number(g.act?.kind === "start-paused");
    const now: Counted = { load, memoryPendingKib, memoryPromisedKib, claiming: Number(claiming), starting };
    const changed = names.filter((name) => now[name] !== g.counted[name]);
    for (const name of changed) this.#here[name] += now[name] - g.counted[name];
    if (changed.length > 0) g.counted = now;
  }

  /** Whether the load must be advertised again; true once after each change. */
  takeNews(): boolean {
    const { load, memoryPendingKib, memoryPromisedKib } = this.#here;
    const now = { load, memoryPendingKib, memoryPromisedKib };
    const told = this.#told;
    if (names.every((name) => name === "claiming" || name === "starting" || now[name] === told[name])) return false;
    this.#told = now;
    return true;
  }
}
