/**
 * Drain terms: the most that a drain may disrupt each guest. They are stored with the drain, so no failure or restart
 * widens them. A cordon is the narrowest case: the host is closed to new guests in the same way, but its guests stay.
 */
import type { StartEvent } from "../../base/events.ts";
import type { DrainLimit, DrainTerms } from "../../base/move-state.ts";
import type { Now } from "../../base/time.ts";
import type { GuestId } from "../../base/types.ts";
import type { ControllerContext, LocalState } from "../context.ts";
import type { GuestState } from "../state.ts";
import { isClaimLostByReset, lastRanHere } from "./last-runs.ts";

/** The terms of a drain that an older release stored. */
const defaultTerms: DrainTerms = { live: [], down: [] };

/** A drain follows its terms within seconds. Terms older than this belong to an interrupted command. */
const offerMs = 60_000;

/**
 * A guest may return for this long after its handover, plus the time needed to fence its destination. After that the
 * operator may be working on this host.
 */
const takeBackMs = 120_000;

export function storedDrain({
  durable,
  bootId,
}: StartEvent): Pick<LocalState, "draining" | "drainTerms" | "handedOver" | "cordon"> {
  const drain = durable.find((r) => r.kind === "draining");
  const { terms = defaultTerms, handedOver = [] } = drain ?? {};
  const kept = durable.find((r) => r.kind === "cordon")?.value;
  const isSameBoot = drain?.bootId === bootId;
  return {
    cordon: kept ? new Set(kept) : undefined,
    draining: drain !== undefined,
    drainTerms: isSameBoot ? terms : { live: terms.live, down: terms.down },
    handedOver: new Map(isSameBoot ? handedOver : []),
  };
}

export function drainLimit({ here, rules }: ControllerContext, guest: GuestId): DrainLimit {
  const { live, down } = here.drainTerms;
  if (down === "all" || down.includes(guest)) return "down";
  return rules.drainLimit(live.includes(guest) ? "live" : "boot");
}

/** Stores the terms ahead of the drain, because the drain message between hosts has no field for them. */
export function offerTerms(context: ControllerContext, terms: DrainTerms, now: Now): void {
  if (context.here.draining) storeTerms(context, terms);
  else context.here.offeredTerms = { terms, untilMs: now.bootMs + offerMs };
}

/** Without terms, the caller accepts the current situation: only guests that are `stranded` now may stay down. */
export function beginDrain(context: ControllerContext, stranded: () => readonly GuestId[], now: Now): void {
  const { here } = context;
  const { offeredTerms: offered, draining: isRepeated } = here;
  here.draining = true;
  here.offeredTerms = undefined;
  if (isRepeated) storeTerms(context, here.drainTerms);
  else if (offered !== undefined && now.bootMs < offered.untilMs) storeTerms(context, offered.terms);
  else storeTerms(context, { live: [], down: stranded() });
}

export function endDrain({ here, outbox }: ControllerContext): void {
  here.draining = false;
  here.drainTerms = defaultTerms;
  here.handedOver = new Map();
  here.offeredTerms = undefined;
  outbox.persist({ kind: "draining", value: null });
}

/** Allows the drain to restart the guest, because the time that the operator gave its live migration is over. */
export function allowBoot(context: ControllerContext, guest: GuestId): void {
  const { live, ...rest } = context.here.drainTerms;
  if (live.includes(guest)) storeTerms(context, { ...rest, live: live.filter((other) => other !== guest) });
}

export function noteHandedOver(context: ControllerContext, guest: GuestId, now: Now): void {
  const { here, rules, membership } = context;
  if (!here.draining || drainLimit(context, guest) === "down") return;
  const recent = [...here.handedOver].filter(([, untilMs]) => untilMs > now.bootMs);
  here.handedOver = new Map(recent).set(guest, now.bootMs + takeBackMs + rules.grantMs(membership.config.profile));
  storeTerms(context, here.drainTerms);
}

/** A guest that was just handed over and may not stay down is exempt. */
export function drainBlocksClaim(context: ControllerContext, guest: GuestId, now: Now): boolean {
  const { here, rules } = context;
  if (!here.draining) return false;
  return !rules.takesBack(now.bootMs < (here.handedOver.get(guest) ?? 0) && drainLimit(context, guest) !== "down");
}

export function isClosed({ draining, cordon, switchingOff }: LocalState): boolean {
  return draining || switchingOff || cordon !== undefined;
}

export function setCordon(context: ControllerContext, isOn: boolean): void {
  const { all, here } = context;
  const owned = [...all.values()].filter(({ claim }) => claim.is === "owned").map(({ guest }) => guest);
  const former = [...here.lastRuns.keys()].filter((guest) => lastRanHere(context, guest));
  storeCordon(context, isOn ? [...(here.cordon ?? []), ...owned, ...former] : undefined);
}

/**
 * Whether the cordon keeps this host from claiming the guest. Exempt are a takeover by an operator, a handover that was
 * in progress, and a guest that last ran here, which may have no other host after a reboot or a stop.
 */
export function cordonBlocksClaim(context: ControllerContext, { guest, known, claimRequested }: GuestState): boolean {
  const { here, self } = context;
  if (here.cordon === undefined || claimRequested || known?.owner === self) return false;
  if (isClaimLostByReset(context, guest)) return false;
  return typeof known?.owner === "string" || !(known?.next === self || here.cordon.has(guest));
}

/** Adds a guest of this host to the cordon's list, in case it arrived later, for example by a takeover. */
export function exemptFromCordon(context: ControllerContext, guest: GuestId): void {
  const { cordon } = context.here;
  if (cordon?.has(guest) === false) storeCordon(context, [...cordon, guest]);
}

export function noteTakenElsewhere(context: ControllerContext, { guest, known }: GuestState): void {
  const { cordon } = context.here;
  if (cordon?.has(guest) !== true || (known?.owner ?? context.self) === context.self) return;
  storeCordon(
    context,
    [...cordon].filter((other) => other !== guest),
  );
}

/** Removes a former guest from the cordon's exemptions and the drain's terms. */
export function forgetTerms(context: ControllerContext, guest: GuestId): void {
  const { here } = context;
  const without = (guests: Iterable<GuestId>) => [...guests].filter((other) => other !== guest);
  if (here.cordon?.has(guest) === true) storeCordon(context, without(here.cordon));
  if (!here.draining) return;
  const { live, down } = here.drainTerms;
  here.handedOver = new Map([...here.handedOver].filter(([other]) => other !== guest));
  storeTerms(context, { ...here.drainTerms, live: without(live), down: down === "all" ? down : without(down) });
}

function storeCordon({ here, outbox }: ControllerContext, kept: readonly GuestId[] | undefined): void {
  here.cordon = kept && new Set(kept);
  outbox.persist({ kind: "cordon", value: here.cordon === undefined ? null : [...here.cordon] });
}

function storeTerms({ here, outbox }: ControllerContext, terms: DrainTerms): void {
  here.drainTerms = terms;
  const { bootId, handedOver } = here;
  const hasDeadlines = terms.bootAtMs !== undefined || handedOver.size > 0;
  outbox.persist({
    kind: "draining",
    value: true,
    terms,
    ...(hasDeadlines && { bootId, handedOver: [...handedOver] }),
  });
}
