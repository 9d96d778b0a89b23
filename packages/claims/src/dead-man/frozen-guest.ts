/** A guest that the dead-man froze instead of killing stays frozen across lease changes and dead-man restarts. */

import type { FrozenGuest, FrozenState } from "../base/dead-man-types.ts";
import type { FeedGuest } from "../base/ready.ts";
import type { Rules } from "../rules/rules.ts";

/**
 * Grace period for the lease to return before a frozen guest is killed for its locks. It counts from the freeze,
 * because the host may only have been slow, and from the return of the storage, because storage and peers that failed
 * together return in either order.
 */
const leaseGraceMs = 5_000;

/** The dead-man's state for a frozen guest. Times are boot time. */
export interface Frozen extends FrozenGuest {
  isConfirmed: boolean;
  surrendered?: true;
  wasKilled?: true;
  readonly confirmByMs: number;
  nextInspectionMs: number;
  /** When the guest was frozen, or last observed waiting for its storage. */
  waitedMs: number;
}

export interface FrozenContext {
  readonly nowMs: number;
  readonly leased: boolean;
  readonly listed: FeedGuest | undefined;
  /** The guest's `on_isolated` setting requires it to be killed by now. */
  readonly mustGoDown: boolean;
  /** The paths to the guest's storage are blocked, so its requests cannot end. */
  readonly isBlocked: boolean;
}

export type FrozenStep =
  | { readonly kind: "stay" }
  | { readonly kind: "thaw" }
  | { readonly kind: "freeze-again" }
  /** The process has exited, or something else has continued it. */
  | { readonly kind: "forget" }
  | { readonly kind: "kill"; readonly why: string };

export function frozenStep(frozen: Frozen, state: FrozenState, rules: Rules, context: FrozenContext): FrozenStep {
  if (state.kind === "gone") return { kind: "forget" };
  const owned = context.listed?.owned === true;
  // A guest that waits for storage would only hang if thawed, and so would every libvirt call for it.
  const waits = state.kind === "frozen" && (state.storage === "waits" || state.isOffline || context.isBlocked);
  const isSurrendered = rules.staysSurrendered(frozen.surrendered === true);
  const isRequested = context.leased && context.listed?.surrender === true;
  if (rules.mayThaw(context.leased, owned) && !waits && !isSurrendered && !isRequested) return { kind: "thaw" };
  if (state.kind === "executing") {
    if (isSurrendered) return { kind: "kill", why: "released for failover, but its process was thawed" };
    // Under a lease a kill is not required, and it could let the guest's writes land late.
    if (isRequested) return { kind: "freeze-again" };
    if (frozen.isConfirmed) return { kind: "forget" };
    return context.nowMs < frozen.confirmByMs ? { kind: "stay" } : { kind: "kill", why: "it could not be frozen" };
  }
  // A killed process would wait for its requests, and no longer be confirmed frozen.
  if (context.isBlocked) return { kind: "stay" };
  if (!rules.mayKillFrozen(state.storage) && (owned || !state.isOnReplica)) return { kind: "stay" };
  if (!owned) return { kind: "kill", why: "frozen, and this host no longer owns it" };
  if (context.leased) return { kind: "stay" };
  if (context.mustGoDown) return { kind: "kill", why: "on_isolated requires it to be down" };
  const isSpared = context.listed?.onIsolated.kind === "hold" || context.nowMs - frozen.waitedMs < leaseGraceMs;
  if (isSpared || !rules.blocksSuccessor(state.holdsLocks)) return { kind: "stay" };
  return { kind: "kill", why: "frozen, and its disk locks block failover although the storage responds" };
}
