/**
 * Decides on a resource claim after PREPARE. The resource is free, held by this guest, or held by another guest, whose
 * own register shows whether that is still valid.
 */
import type { Now } from "../time.ts";
import type { ClaimValue, GuestId } from "../types.ts";
import { accept, fenceableFromMs, fenceFirst } from "./accept-phase.ts";
import type { Attempt } from "./attempt.ts";
import type { Claiming } from "./claiming.ts";

import type { Proposal } from "./proposal.ts";
import { markHolder, markText } from "./resource-claims.ts";
import { unfencedAfter, unfencedOf } from "./unfenced.ts";

/**
 * Retry interval for a resource that a guest on a live host holds. @default 10 s: it becomes free only when an operator
 * stops that guest
 */
const heldAgainMs = 10_000;

/** Decides on a resource claim whose ballot a majority has promised. */
export function decideHold(claimant: Claiming, attempt: Attempt, t: Proposal, leader: GuestId, now: Now): void {
  const current = t.best?.value;
  const holder = markHolder(current);
  const isFenced = typeof current?.owner === "string" && claimant.fences.isFenced(current.owner, current.inc);
  // With disk fencing, the holding guest's register must still be read, because it names the hosts that had the disks.
  if (holder === undefined || holder.guest === leader || (isFenced && !asksWhoHadIt(claimant, leader))) {
    accept(claimant, attempt, t, now);
    return;
  }
  const look = attempt.tries.get(holder.guest)?.intent;
  t.phase = "looking";
  // The same guest holds another resource of this claim, and its register is already being read.
  if (look?.kind === "look" && look.leader === leader) return;
  if (claimant.isTrying(holder.guest)) {
    // This host already has a proposal for that register, so retry once its result is known.
    claimant.fail(attempt, t, `${markText(t.guest)} is in use by ${holder.guest}, which is being claimed`, now);
    return;
  }
  claimant.look(attempt, holder.guest, { kind: "look", leader });
}

/**
 * Continues once a majority has promised the register of the guest that holds a resource. An older claim of that guest
 * can no longer be chosen.
 */
export function decideLook(claimant: Claiming, attempt: Attempt, t: Proposal, now: Now): void {
  const waiting = attempt
    .groupOf(t)
    .filter(({ phase, best }) => phase === "looking" && markHolder(best?.value)?.guest === t.guest);
  claimant.endLook(attempt, t);
  for (const mark of waiting) decideMark(claimant, attempt, mark, t.best?.value, now);
}

/** @param found the register value of the guest that holds the resource */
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
  // Another resource of the same claim may already have ended the proposal.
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
