/**
 * Chooses which of several copies survives. The order is total and uses only immutable fields, so every host that sees
 * the same copies picks the same one at any time.
 */

import type { GuestId, HostId, PromisedGuest } from "../../base/types.ts";
import type { GuestAdvert } from "../../formats/messages.ts";
import { rendezvousScore } from "../../placement/rendezvous.ts";

export interface Copy {
  readonly host: HostId;
  /** The registers name this host as the owner. */
  readonly holdsClaim: boolean;
  readonly classMatch: boolean;
  /** The advertised start time; infinity for a copy that has not started. */
  readonly startedAtMs: number;
  readonly epoch: number;
}

/**
 * The copy that an advert reports in gossip mode, if any. One that is only claimed or is paused counts as not started,
 * so that it is not the longest running.
 */
export function advertisedCopy(host: HostId, advert: GuestAdvert): Copy | undefined {
  if (advert.owner !== host && advert.state !== "running") return undefined;
  const startedAtMs = advert.state === "running" ? advert.startedAtMs : Number.POSITIVE_INFINITY;
  return { host, holdsClaim: false, classMatch: advert.classMatch, startedAtMs, epoch: advert.epoch };
}

/** Negative if `a` outranks `b`. Compares claim, class, `keep`, rendezvous score and peer id, in that order. */
export function compareCopies(guest: GuestId, keep: PromisedGuest["keep"], a: Copy, b: Copy): number {
  if (a.holdsClaim !== b.holdsClaim) return a.holdsClaim ? -1 : 1;
  if (a.classMatch !== b.classMatch) return a.classMatch ? -1 : 1;
  if (keep === "longest_running" && a.startedAtMs !== b.startedAtMs) return a.startedAtMs < b.startedAtMs ? -1 : 1;
  if (keep === "newest_epoch" && a.epoch !== b.epoch) return b.epoch - a.epoch;
  const score = rendezvousScore(b.host, guest, 1) - rendezvousScore(a.host, guest, 1);
  if (score !== 0) return score;
  if (a.host === b.host) return 0;
  return a.host < b.host ? -1 : 1;
}

export function survivor(guest: GuestId, keep: PromisedGuest["keep"], copies: readonly Copy[]): Copy | undefined {
  return [...copies].sort((a, b) => compareCopies(guest, keep, a, b))[0];
}
