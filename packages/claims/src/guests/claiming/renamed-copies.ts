/**
 * A domain that was renamed with virsh is a copy of the guest with its UUID. No policy names it, so it has no claim, and
 * the dead-man does not stop it.
 */
import type { Now } from "../../base/time.ts";
import type { GuestObservation, PromisedGuest } from "../../base/types.ts";
import { force } from "../actions.ts";
import type { ControllerContext } from "../context.ts";
import { endCondition, noteCondition } from "../state/conditions.ts";
import { setPhase } from "../state/phase.ts";
import { type GuestState, isActive } from "../state.ts";
import { isFresh } from "./copies.ts";

const pollMs = 1_000;

/** Returns true, and sets the guest's phase, while a host last reported that it runs the guest under another name. */
export function awaitsRenamedCopy(
  context: ControllerContext,
  g: GuestState,
  { uuid }: PromisedGuest,
  now: Now,
): boolean {
  const { gossip, here, rules, startupBarrier, self } = context;
  const copy = gossip.store.uuid(uuid).find(({ origin, advert }) => {
    if (advert.guest === g.guest || advert.promised || advert.state !== "running") return false;
    const isOff = (here.confirmedOff.get(origin) ?? 0) >= (gossip.store.hosts.get(origin)?.inc ?? 1);
    return rules.awaitsRenamedCopy(origin === self || (startupBarrier.isMember(origin) && !isOff));
  });
  if (copy === undefined) return false;
  const { origin, advert } = copy;
  const remedy =
    origin === self || isFresh(context, origin, now)
      ? "stop that domain, or rename the guest in the policy"
      : `if ${origin} is off, \`berth confirm-dead ${origin}\` ends the wait`;
  setPhase(g, "idle", `${origin} last reported that it runs as ${advert.guest}; ${remedy}`);
  context.wakeGuest(g, now.bootMs + pollMs);
  return true;
}

/** Notes a start that the hook would have refused. A copy that predates the promise or this agent run is not one. */
export function noteRenamedStart(
  context: ControllerContext,
  g: GuestState,
  next: GuestObservation | undefined,
  now: Now,
): void {
  if (isActive(g) || next === undefined || next.state === "off") return;
  if (context.here.observedOnce && g.promise === undefined && promisedAs(context, next.uuid) !== undefined)
    noteCondition(g, "bypassedHookSinceMs", now);
  else endCondition(g, "bypassedHookSinceMs");
}

function promisedAs({ all }: ControllerContext, uuid: string): string | undefined {
  return [...all.values()].find(({ promise }) => promise?.uuid === uuid && promise.mode === "quorum")?.guest;
}

/**
 * Suspends an unpromised domain while another host owns and runs its UUID, or could do so unnoticed. Only an operator
 * may destroy it.
 */
export function suspendRenamedCopy(context: ControllerContext, g: GuestState, now: Now): void {
  const { gossip, here, holder, rules, self } = context;
  if (g.observed?.state !== "running" || !here.policySeen) return;
  const guest = g.bypassedHookSinceMs === undefined ? undefined : promisedAs(context, g.observed.uuid);
  if (guest !== undefined && rules.suspendsIsolatedCopy(!holder.isLeased(now))) {
    force(context, g, "suspend", `it has the UUID of ${guest}, and this host has no lease`, now);
    return;
  }
  for (const { origin, advert } of gossip.store.uuid(g.observed.uuid)) {
    if (origin === self || advert.guest === g.guest || advert.mode !== "quorum" || advert.state !== "running") continue;
    if (rules.suspendsRenamedCopy(advert.owner === origin && isFresh(context, origin, now)))
      force(context, g, "suspend", `it has the UUID of ${advert.guest}, which runs on ${origin}`, now);
  }
}
