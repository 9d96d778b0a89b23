/** Keeps a claim's statement about its host's guard true, and honors that of other hosts (protocol, step 27). */

import type { HostEvent } from "../../base/events.ts";
import type { Guard } from "../../base/guard.ts";
import type { Now } from "../../base/time.ts";
import type { RegisterValue } from "../../formats/registers.ts";
import { setClaim } from "../claim-change.ts";
import type { ControllerContext } from "../context.ts";
import { ownedClaim, refreshAt } from "../state/claim.ts";
import { effectivePromise, type GuestState } from "../state.ts";
import { isCutOff } from "./disk-fence.ts";
import { isProtected } from "./feed.ts";

export function noteGuard(
  context: ControllerContext,
  { guard, isArmed = false }: Extract<HostEvent, { kind: "dead-man-alive" }>,
): void {
  const { here, all } = context;
  if (here.guard === guard && here.isArmed === isArmed && hasReport(context)) return;
  here.guard = guard;
  here.isArmed = isArmed;
  for (const g of all.values()) if (g.claim.is === "owned") context.touch(g);
}

function hasReport({ here }: ControllerContext): boolean {
  return Number.isFinite(here.deadManSeenMs);
}

export function guardToState(context: ControllerContext, g: GuestState | undefined): Guard | undefined {
  if (g !== undefined && effectivePromise(g)?.isRemote === true) return undefined;
  return hasReport(context) ? context.here.guard : g && ownedClaim(g)?.run.guard;
}

/** The stored claim has the guard that a majority has accepted, so a difference means that a refresh is due. */
export function reviewGuard(context: ControllerContext, g: GuestState, now: Now): void {
  const claim = ownedClaim(g);
  if (claim?.by !== "quorum" || claim.run.guard === guardToState(context, g)) return;
  if (!context.claimant.isProposing(g.guest)) refreshAt(g, Math.max(now.bootMs, g.nextTryMs));
}

export function onGuardWritten(context: ControllerContext, g: GuestState, { run }: RegisterValue): void {
  const claim = ownedClaim(g);
  if (claim?.run.name !== run.name || claim.run.guard === run.guard) return;
  setClaim(context, g, { is: "owned", claim: { ...claim, run: { ...claim.run, guard: run.guard } } });
}

/** Returns what keeps an owned guest from executing. */
export function guardAwaited(context: ControllerContext, g: GuestState): string | undefined {
  const claim = ownedClaim(g);
  if (claim?.by !== "quorum" || !isProtected(context, g)) return undefined;
  const [actual, { isArmed }] = [guardToState(context, g), context.here];
  if (context.rules.guard.mayExecute(claim.run.guard, actual, isArmed)) return undefined;
  return claim.run.guard === actual
    ? "the watchdog device is not armed yet"
    : "its claim does not yet state what guards this host";
}

/**
 * Returns how long `g` must still wait for the owner of `claim` once that is fenced. An unguarded owner needs no wait
 * where a fence device will switch it off before the start.
 */
export function handoverWaitMs(
  context: ControllerContext,
  g: GuestState | undefined,
  { owner, inc, run: { guard } }: RegisterValue,
  now: Now,
): number {
  const { self, pins, claimant } = context;
  if (owner === null || owner === self || guard === undefined) return 0;
  if (isCutOff(context, { host: owner, inc }) || pins.isConfirmedDead(owner, inc)) return 0;
  if (guard === "unguarded" && g?.claim.is !== "owned" && g?.promise?.powerFenced?.includes(owner)) return 0;
  return claimant.fences.resetWaitMs(owner, inc, guard, now);
}

/** Whether the known owner is unguarded, and only it or an operator can let the guest go. */
export function hasUnguardedOwner(context: ControllerContext, g: GuestState, now: Now): boolean {
  return g.known !== undefined && !Number.isFinite(handoverWaitMs(context, g, g.known, now));
}
