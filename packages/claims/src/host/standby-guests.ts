/** Lists the guests whose outage a standby must not hide, because it reads no policy itself (protocol, step 24). */

import type { StandbyGuest } from "../base/standby-types.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, PromisedGuest } from "../base/types.ts";
import type { ControllerContext } from "../guests/context.ts";
import { needsNoLease } from "../guests/running/pinning.ts";
import { ownedClaim } from "../guests/state/claim.ts";
import type { GuestState } from "../guests/state.ts";

const refreshMs = 3_000;

export class StandbyGuests {
  #listed: ReadonlyMap<GuestId, StandbyGuest>;
  #refreshAtMs = 0;
  #load = 0;

  constructor(earlier: readonly StandbyGuest[]) {
    this.#listed = new Map(earlier.map((entry) => [entry.guest, entry]));
  }

  /** Returns the list if it has changed. */
  update(context: ControllerContext, hasFeedChanged: boolean, now: Now): readonly StandbyGuest[] | undefined {
    const { here, all } = context;
    const refreshes = now.bootMs >= this.#refreshAtMs;
    if (!here.hypervisor || !here.policySeen || !(refreshes || hasFeedChanged || here.load !== this.#load))
      return undefined;
    if (refreshes) this.#refreshAtMs = now.bootMs + refreshMs;
    this.#load = here.load;
    const before = this.#listed;
    const listed = new Map<GuestId, StandbyGuest>();
    for (const g of all.values()) {
      if (g.promise?.wanted !== "running" || !isExpectedHere(context, g)) continue;
      const known = before.get(g.guest);
      const isCurrent = known !== undefined && !refreshes && (known.isPinned === true) === needsNoLease(context, g);
      listed.set(g.guest, isCurrent ? known : entryOf(context, g, g.promise, known));
    }
    this.#listed = listed;
    const guests = [...listed.values()];
    return listed.size === before.size && guests.every((each) => each === before.get(each.guest)) ? undefined : guests;
  }
}

/**
 * Includes claims and releases in progress, during which the register may name this host. It also includes held guests,
 * because a hold may end before the agent returns: the peers refuse such a guest for as long as its hold lasts.
 */
function isExpectedHere(context: ControllerContext, g: GuestState): boolean {
  const { self, holder, claimant } = context;
  const isNamed = g.known?.owner === self && g.known.inc === holder.identity.inc;
  const isClaiming = g.phase === "claiming" && claimant.isProposing(g.guest);
  if (!isNamed && !isClaiming && (g.claim.is === "free" || g.claim.is === "lost")) return false;
  return ownedClaim(g)?.pausedByHand !== true;
}

/** Returns `known` itself if it is still correct. */
function entryOf(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  known: StandbyGuest | undefined,
): StandbyGuest {
  const isPinned = needsNoLease(context, g);
  const uuid = g.observed?.uuid ?? promise.uuid ?? "";
  if (known?.uuid === uuid && (known.isPinned === true) === isPinned) return known;
  return { guest: g.guest, uuid, successors: [], ...(isPinned && { isPinned }) };
}
