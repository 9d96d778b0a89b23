/** If another guest holds a resource, that guest's own register shows whether its resource claim is still valid. */

import { isRecordCurrent, versionUnder } from "../base/state-version.ts";
import type { Now } from "../base/time.ts";
import type { GuestId } from "../base/types.ts";
import type { RegisterValue } from "../formats/registers.ts";
import { noRun } from "../formats/run-id.ts";
import { accept, fenceableFromMs, fenceFirst } from "./accept-phase.ts";
import type { Attempt } from "./attempt.ts";
import type { Claiming } from "./claiming.ts";
import { diskRequestOf, type Proposal } from "./proposal.ts";
import { isPool, isRequested, isUuid, resourceText } from "./resource-claims.ts";
import { unfencedAfter } from "./unfenced.ts";

/** A resource held by a guest on a live host becomes free only when an operator stops that guest. @default 10 s */
const heldRetryMs = 10_000;

export function decideResourceClaim(
  claimant: Claiming,
  attempt: Attempt,
  proposal: Proposal,
  leader: GuestId,
  now: Now,
): void {
  const current = proposal.best?.value;
  const holder = current?.heldBy;
  // A value that names no guest is malformed. Its owner may still use the resource.
  const { rules, self, holder: lease } = claimant.deps;
  if (holder === undefined && current?.owner && rules.needsFence(current, self, lease.identity.inc)) {
    fenceFirst(claimant, attempt, proposal, current.owner, current, now);
    return;
  }
  if (holder === undefined || holder === leader) {
    accept(claimant, attempt, proposal, now);
    return;
  }
  const intent = attempt.proposals.get(holder)?.intent;
  proposal.phase = "looking";
  // The same guest holds another resource of this claim, and its register is already being read.
  if (intent?.kind === "look" && intent.leader === leader) return;
  if (claimant.isProposing(holder)) {
    // This host already has a proposal for that register, so retry once its result is known.
    claimant.fail(
      attempt,
      proposal,
      `${resourceText(proposal.guest)} is in use by ${holder}, which is being claimed`,
      now,
    );
    return;
  }
  claimant.readRegister(attempt, holder, { kind: "look", leader });
}

/**
 * Continues once a majority has promised the register of the guest that holds a resource. An older claim of that guest
 * can no longer be chosen.
 */
export function decideAfterRead(claimant: Claiming, attempt: Attempt, proposal: Proposal, now: Now): void {
  const waiting = attempt
    .groupOf(proposal)
    .filter(({ phase, best }) => phase === "looking" && best?.value.heldBy === proposal.guest);
  claimant.endRead(attempt, proposal);
  for (const resource of waiting) decideResource(claimant, attempt, resource, proposal.best?.value, now);
}

/** @param found the register value of the guest that holds the resource */
function decideResource(
  claimant: Claiming,
  attempt: Attempt,
  waiting: Proposal,
  found: RegisterValue | undefined,
  now: Now,
): void {
  const { rules, self, holder: me } = claimant.deps;
  const held = waiting.best?.value;
  // Another resource of the same claim may already have ended the proposal.
  if (attempt.proposals.get(waiting.guest) !== waiting) return;
  if (held === undefined || held.owner === null) return;
  if (isPool(waiting.guest) && rules.awaitsPool(lacksRecord(claimant, held, found))) {
    claimant.finish(attempt, waiting, { kind: "elsewhere", value: held, retryAtMs: now.bootMs + heldRetryMs });
    return;
  }
  const isFree = rules.isMarkFree(held.run.name, found) || isDetached(claimant, attempt, waiting, found);
  if (isUuid(waiting.guest)) {
    const version = rules.inheritedVersion(found?.run.version);
    // The name has been claimed without this UUID since, so its version may be that of another guest's record.
    const isReused = version !== undefined && held.heldBy !== undefined && found?.run.name !== held.run.name;
    waiting.inheritedVersion = isReused ? versionUnder(held.heldBy as string, version) : version;
  }
  if ("leader" in waiting.intent && needsFormerOwners(claimant, waiting.intent.leader))
    waiting.inheritedUnfenced = isFree
      ? (found?.owner === null ? found.run : noRun).unfenced
      : unfencedAfter(found, self, rules);
  if (isFree) {
    accept(claimant, attempt, waiting, now);
    return;
  }
  const isOwn = held.owner === self && held.inc === me.identity.inc;
  const isFenced = claimant.fences.isFenced(held.owner, held.inc);
  const isGone = isFenced || (!isOwn && Number.isFinite(fenceableFromMs(claimant, waiting, held.owner, held.inc)));
  if (!isPinned(claimant, held.heldBy, found, now) && isGone) {
    waiting.holderClaim = found;
    fenceFirst(claimant, attempt, waiting, held.owner, held, now);
    return;
  }
  claimant.finish(attempt, waiting, { kind: "elsewhere", value: held, retryAtMs: now.bootMs + heldRetryMs });
}

/**
 * Whether the holder's run continues without the disk. Only a record of its present claim shows that, and none older
 * than its register names: a guest puts the record of a new disk into its register before it attaches the disk.
 */
function isDetached(
  { takenDisks }: Claiming,
  attempt: Attempt,
  resource: Proposal,
  found: RegisterValue | undefined,
): boolean {
  const [leader] = attempt.groupOf(resource);
  const request = diskRequestOf(leader?.intent);
  const record = isRequested(resource.guest, request)
    ? request?.releasedIn
    : leader && takenDisks.releaseOf(leader.guest, resource.guest);
  if (record === undefined || found === undefined || record.guest !== resource.best?.value.heldBy) return false;
  return record.epoch >= found.epoch && isRecordCurrent(record, found.run.version);
}

/** A pool stays active on its host after its guest has stopped, and only that guest's record shows this. */
function lacksRecord({ deps }: Claiming, { owner, heldBy }: RegisterValue, found: RegisterValue | undefined): boolean {
  return owner !== deps.self && heldBy !== undefined && deps.lacksPoolRecord(heldBy, found?.run.version);
}

/** A pin of this machine counts too, because its guest may run here under the other name. */
function isPinned({ deps }: Claiming, guest: GuestId | undefined, found: RegisterValue | undefined, now: Now): boolean {
  if (guest === undefined || !found || !(deps.pins.isElsewhere(found) || deps.pins.isOwn(found))) return false;
  deps.onPinnedHolder(guest, found, now);
  return deps.rules.pins.keepsResources(true);
}

function needsFormerOwners({ deps }: Claiming, guest: GuestId): boolean {
  return deps.rules.remembersFormerName(deps.fencesDisks(guest));
}
