/** A mark's register answered: free, this guest's already, or another guest's, whose own register then tells whether that still holds. */
import type { Now } from "../time.ts";
import type { ClaimValue, GuestId } from "../types.ts";
import { accept, fenceableFromMs, fenceFirst } from "./accept-phase.ts";
import type { Attempt } from "./attempt.ts";
import type { Claiming } from "./claiming.ts";

import type { Proposal } from "./proposal.ts";
import { markHolder, markText } from "./resource-claims.ts";
import { unfencedAfter, unfencedOf } from "./unfenced.ts";

/** A mark that a guest on a living host holds is asked for again after this long. @default 10 s: it is free when that guest stops, which a person decides */
const heldAgainMs = 10_000;

/** A majority promised a mark. */
export function decideHold(claimant: Claiming, attempt: Attempt, t: Proposal, leader: GuestId, now: Now): void {
  const current = t.best?.value;
  const holder = markHolder(current);
  const isFenced = typeof current?.owner === "string" && claimant.fences.isFenced(current.owner, current.inc);
  // Where old hosts are to be kept from the disks, that guest's register tells which ones had them.
  if (holder === undefined || holder.guest === leader || (isFenced && !asksWhoHadIt(claimant, leader))) {
    accept(claimant, attempt, t, now);
    return;
  }
  const look = attempt.tries.get(holder.guest)?.intent;
  t.phase = "looking";
  // The same guest holds another mark of this claim too: one look is enough.
  if (look?.kind === "look" && look.leader === leader) return;
  if (claimant.isTrying(holder.guest)) {
    // This host is at that register already, for whatever reason: it will know more in a moment.
    claimant.fail(attempt, t, `${markText(t.guest)} is in use by ${holder.guest}, which is being claimed`, now);
    return;
  }
  claimant.look(attempt, holder.guest, { kind: "look", leader });
}

/** A majority promised the register of the guest that holds a mark: an older claim of it can no longer be chosen. */
export function decideLook(claimant: Claiming, attempt: Attempt, t: Proposal, now: Now): void {
  const waiting = attempt
    .groupOf(t)
    .filter(({ phase, best }) => phase === "looking" && markHolder(best?.value)?.guest === t.guest);
  claimant.endLook(attempt, t);
  for (const mark of waiting) decideMark(claimant, attempt, mark, t.best?.value, now);
}

/** @param found what the register of the guest that holds the mark says */
function decideMark(
  claimant: Claiming,
  attempt: Attempt,
  waiting: Proposal,
  found: ClaimValue | undefined,
  now: Now,
): void {
  const { rules, self, holder: me } = claimant.parts;
  const held = waiting.best?.value;
  const holder = markHolder(held);
  // Another mark of the same claim may have ended it.
  if (attempt.tries.get(waiting.guest) !== waiting) return;
  if (held === undefined || held.owner === null || holder === undefined) return;
  const isFree = rules.isMarkFree(holder.runId, found);
  if ("leader" in waiting.intent && asksWhoHadIt(claimant, waiting.intent.leader))
    waiting.leaves = isFree
      ? unfencedOf(found?.owner === null ? found.runId : "")
      : unfencedAfter(found, self, rules.remembersUnfenced());
  if (isFree) {
    accept(claimant, attempt, waiting, now);
    return;
  }
  const isOwn = held.owner === self && held.inc === me.identity.inc;
  const isFenced = claimant.fences.isFenced(held.owner, held.inc);
  if (isFenced || (!isOwn && Number.isFinite(fenceableFromMs(claimant, waiting, held.owner, held.inc)))) {
    fenceFirst(claimant, attempt, waiting, held.owner, held, now);
    return;
  }
  claimant.finish(attempt, waiting, { kind: "elsewhere", value: held, retryAtMs: now.bootMs + heldAgainMs });
}

function asksWhoHadIt({ parts }: Claiming, guest: GuestId): boolean {
  return parts.rules.remembersFormerName(parts.fencesDisks(guest));
}
