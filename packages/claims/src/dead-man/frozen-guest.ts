/** A guest whose process the dead-man has stopped instead of killing it, and what becomes of it. Outlasts leases and dead-man restarts. */
import type { FeedGuest } from "../ready.ts";
import type { Rules } from "../rules.ts";
import type { FrozenGuest, FrozenState } from "./boundary.ts";

/**
 * The lease gets this long to return before a guest is killed for its locks: after the freeze, because the host may only have been slow,
 * and after its storage is back, because storage and peers that failed together return together, in either order.
 */
const leaseFollowsMs = 5_000;

/** Times are boot time. */
export interface Frozen extends FrozenGuest {
  isConfirmed: boolean;
  surrendered?: true;
  wasKilled?: true;
  readonly confirmByMs: number;
  nextInspectionMs: number;
  /** When it was frozen, or last seen waiting for its storage. */
  waitedMs: number;
}

export interface FrozenCircumstances {
  readonly nowMs: number;
  readonly leased: boolean;
  readonly listed: FeedGuest | undefined;
  /** By its `on_isolated`. */
  readonly mustGoDown: boolean;
}

export type FrozenStep =
  | { readonly kind: "stay" }
  | { readonly kind: "thaw" }
  | { readonly kind: "freeze-again" }
  /** It has ended, or something else has continued it. */
  | { readonly kind: "forget" }
  | { readonly kind: "kill"; readonly why: string };

export function frozenStep(frozen: Frozen, state: FrozenState, rules: Rules, at: FrozenCircumstances): FrozenStep {
  if (state.kind === "gone") return { kind: "forget" };
  const owned = at.listed?.owned === true;
  // Thawed now, it would only hang, and every call of libvirt to it would too.
  const waits = state.kind === "frozen" && state.storage === "waits";
  const isSurrendered = rules.staysSurrendered(frozen.surrendered === true);
  const isRequested = at.leased && at.listed?.surrender === true;
  if (rules.mayThaw(at.leased, owned) && !waits && !isSurrendered && !isRequested) return { kind: "thaw" };
  if (state.kind === "executing") {
    if (isSurrendered) return { kind: "kill", why: "surrendered for failover, and no longer frozen" };
    // Under a lease nothing forces a kill, which could let its writes land late.
    if (isRequested) return { kind: "freeze-again" };
    if (frozen.isConfirmed) return { kind: "forget" };
    return at.nowMs < frozen.confirmByMs ? { kind: "stay" } : { kind: "kill", why: "it could not be frozen" };
  }
  if (!rules.mayKillFrozen(state.storage) && (owned || !state.isOnReplica)) return { kind: "stay" };
  if (!owned) return { kind: "kill", why: "frozen, and it is not to continue on this host" };
  if (at.leased) return { kind: "stay" };
  if (at.mustGoDown) return { kind: "kill", why: "policy says down" };
  const isSpared = at.listed?.onIsolated.kind === "hold" || at.nowMs - frozen.waitedMs < leaseFollowsMs;
  if (isSpared || !rules.blocksSuccessor(state.holdsLocks)) return { kind: "stay" };
  return { kind: "kill", why: "frozen, and its locks keep other hosts from storage that responds" };
}
