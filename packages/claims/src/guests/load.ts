/**
 * Tracks this host's load: the number of guests, their promised memory, and the memory reserved for pending starts. It
 * is updated after each guest's evaluation, so that the placement of many guests in one step accounts for the claims
 * begun earlier in that step.
 */
import type { Claimant } from "../claimant/claimant.ts";
import type { LocalState } from "./context.ts";
import { counterNames, recount } from "./state/counters.ts";
import { effectivePromise, type GuestState, isActive, isUnknown } from "./state.ts";

export class LoadCounter {
  readonly #claimant: Pick<Claimant, "isProposing">;
  readonly #here: LocalState;
  /** A claim counts as load before it is won, so changes are detected against the values last advertised. */
  #advertised = { load: 0, memoryPendingKib: 0, memoryPromisedKib: 0 };

  constructor(deps: { readonly claimant: Pick<Claimant, "isProposing">; readonly here: LocalState }) {
    this.#claimant = deps.claimant;
    this.#here = deps.here;
  }

  count(g: GuestState): void {
    const claiming = (g.phase === "claiming" || g.claim.is === "adopting") && this.#claimant.isProposing(g.guest);
    // An adoption stays on disk if a reboot ends its copy. That guest must not compete with itself for memory.
    const isAdopting = g.claim.is === "adopting" && (isActive(g) || isUnknown(g) || !this.#here.observedOnce);
    const load = g.claim.is === "owned" || isAdopting || claiming || g.arrival !== undefined ? 1 : 0;
    const waits = load === 1 && !isActive(g);
    const memoryPromisedKib = load === 1 ? (effectivePromise(g)?.memoryKib ?? 0) : 0;
    const memoryPendingKib = waits ? memoryPromisedKib : 0;
    const starting = Number(g.action?.kind === "start-paused");
    recount(g, { load, memoryPendingKib, memoryPromisedKib, claiming: Number(claiming), starting }, this.#here);
  }

  /** Whether the load must be advertised again; true once after each change. */
  takeChanged(): boolean {
    const { load, memoryPendingKib, memoryPromisedKib } = this.#here;
    const current = { load, memoryPendingKib, memoryPromisedKib };
    const advertised = this.#advertised;
    if (counterNames.every((name) => name === "claiming" || name === "starting" || current[name] === advertised[name]))
      return false;
    this.#advertised = current;
    return true;
  }
}
