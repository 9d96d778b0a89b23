/**
 * What this host carries: how many guests, how much memory they are promised, and how much of it is spoken for that nothing uses yet. Kept guest by guest as each
 * is looked at, so that a fleet's worth of guests in one step is spread by what was claimed a moment before.
 */
import type { Claimant } from "../claimant/claimant.ts";
import type { LocalState } from "./context.ts";
import { type Counted, effectivePromise, type GuestState, isActive } from "./state.ts";

const names = ["load", "memoryPendingKib", "memoryPromisedKib", "claiming", "starting"] as const;

/** Keeps {@link LocalState.load} and {@link LocalState.memoryPendingKib} true. */
export class LoadCount {
  readonly #claimant: Pick<Claimant, "isTrying">;
  readonly #here: LocalState;
  /** What the others were last told: a claim under way counts before it is won, so this host's own numbers are no guide. */
  #told = { load: 0, memoryPendingKib: 0, memoryPromisedKib: 0 };

  constructor(components: { readonly claimant: Pick<Claimant, "isTrying">; readonly here: LocalState }) {
    this.#claimant = components.claimant;
    this.#here = components.here;
  }

  /** Counts one guest anew. */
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

  /** Whether the others should hear of it; true once after each change. */
  takeNews(): boolean {
    const { load, memoryPendingKib, memoryPromisedKib } = this.#here;
    const now = { load, memoryPendingKib, memoryPromisedKib };
    const told = this.#told;
    if (names.every((name) => name === "claiming" || name === "starting" || now[name] === told[name])) return false;
    this.#told = now;
    return true;
  }
}
