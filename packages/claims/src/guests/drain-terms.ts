/** The most that a drain may do to each guest. The terms are stored with the drain, so no failure or restart widens them. */
import type { DrainLimit, DrainTerms } from "../move/move-state.ts";
import type { Now } from "../time.ts";
import type { GuestId } from "../words.ts";
import type { GuestParts } from "./parts.ts";

/** Of a drain that an older release stored. */
export const defaultTerms: DrainTerms = { live: [], down: [] };

/** The drain follows its terms within seconds. Older ones are those of an interrupted command. */
const offerMs = 60_000;

export function drainLimit({ here, rules }: GuestParts, guest: GuestId): DrainLimit {
  const { live, down } = here.drainTerms;
  if (down === "all" || down.includes(guest)) return "down";
  return rules.drainLimit(live.includes(guest) ? "live" : "boot");
}

/** The terms arrive ahead of the drain, whose message between hosts has no field for them. */
export function offerTerms(parts: GuestParts, terms: DrainTerms, now: Now): void {
  if (parts.here.draining) storeTerms(parts, terms);
  else parts.here.offeredTerms = { terms, untilMs: now.bootMs + offerMs };
}

/** Without terms, the caller is taken to accept the present situation: only guests that are `stranded` now may stay down. */
export function beginDrain(parts: GuestParts, stranded: () => readonly GuestId[], now: Now): void {
  const { here } = parts;
  const { offeredTerms: offered, draining: isRepeated } = here;
  here.draining = true;
  here.offeredTerms = undefined;
  if (isRepeated) storeTerms(parts, here.drainTerms);
  else if (offered !== undefined && now.bootMs < offered.untilMs) storeTerms(parts, offered.terms);
  else storeTerms(parts, { live: [], down: stranded() });
}

export function endDrain({ here, outbox }: GuestParts): void {
  here.draining = false;
  here.drainTerms = defaultTerms;
  here.offeredTerms = undefined;
  outbox.persist({ kind: "draining", value: null });
}

/** The time that the operator gave the guest's live migration is over. */
export function allowBoot(parts: GuestParts, guest: GuestId): void {
  const { live, down } = parts.here.drainTerms;
  if (live.includes(guest)) storeTerms(parts, { live: live.filter((other) => other !== guest), down });
}

function storeTerms({ here, outbox }: GuestParts, terms: DrainTerms): void {
  here.drainTerms = terms;
  outbox.persist({ kind: "draining", value: true, terms });
}
