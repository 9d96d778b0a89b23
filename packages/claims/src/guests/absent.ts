/** A promised guest that is off here and not this host's: whose turn is it to claim it, and when? */

import { reservedMs } from "../claimant/on-prepare-reply.ts";
import { runName } from "../claimant/unfenced.ts";
import { heldAway } from "../hold/held-guests.ts";
import { slowHandoverMs } from "../move/move-state.ts";
import { settleMs } from "../placement/startup-barrier.ts";
import type { Now } from "../time.ts";
import type { HostId, PromisedGuest } from "../types.ts";
import { avoidsUntilMs, mayClaim } from "./candidates.ts";
import { setClaim } from "./claim-change.ts";
import { runsElsewhere } from "./copies.ts";
import { verifyClaim, verifyDueMs, silenceDueMs } from "./claim-verification.ts";
import { isCordonedOff } from "./drain-terms.ts";
import { type ControllerContext, memoryLeftKib, memoryUnusedKib, freeSlots } from "./context.ts";
import { isOwnTurn, noteOccupied, noteVacant } from "./planning.ts";
import { ownObstacle } from "./readiness.ts";
import { crashWord } from "./runs.ts";
import { type GuestState, ownerOf, setPhase, whyDown } from "./state.ts";
import { lostStoreHost } from "./store-word.ts";

/** How often it looks whether a copy that another host runs without a claim is still heard of. */
const lookMs = 1_000;
/** How often it looks whether there is memory now. */
const memoryLookMs = 5_000;

/** One look at such a guest: wait, claim, or tell the voters that a claim of this host is void. */
export function evaluateAbsent(parts: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (!parts.here.observedOnce || parts.claimant.isTrying(g.guest)) return;
  if (isOrphan(parts, g, promise)) {
    tellOrphan(parts, g, now);
    return;
  }
  const knownDueMs = claimDueMs(parts, g);
  const silentMs = Number.isFinite(knownDueMs) ? undefined : Math.max(silenceDueMs(parts, g), leftToOwnerMs(parts, g));
  const dueMs = silentMs ?? knownDueMs;
  if (isAnothers(parts, g, promise, silentMs, now)) {
    noteOccupied(parts, g, now);
    return;
  }
  const isOwn = g.claimRequested || g.known?.owner === parts.self || g.known?.next === parts.self;
  const isReserved = g.known?.next !== undefined && dueMs > now.bootMs;
  const vacancy = isOwn || isReserved || promise.wanted === "down" ? undefined : noteVacant(g, dueMs);
  g.vacancy = vacancy;
  if (!isDue(parts, g, promise, dueMs, now)) return;
  if (!(vacancy === undefined ? hasMemory(parts, g, promise, now) : isOwnTurn(parts, g, promise, vacancy, now))) return;
  if (claim(parts, g, now) && silentMs !== undefined) g.silenceAskedMs = now.bootMs;
}

/** Whether another host has it, as far as is known. @param silentMs from when on an owner that the voters do not call late is asked for */
function isAnothers(
  parts: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  silentMs: number | undefined,
  now: Now,
): boolean {
  const held = heldAway(parts, g);
  if (held !== undefined) {
    setPhase(g, "idle", held);
    return true;
  }
  if (silentMs !== undefined && (silentMs > now.bootMs || !mayClaim(parts, g, promise, now))) {
    setPhase(g, "idle", `owned by ${g.known?.owner ?? "no host"}`);
    const doubtMs = verifyDueMs(parts, g) ?? Number.POSITIVE_INFINITY;
    if (doubtMs <= now.bootMs) verifyClaim(parts, g, now);
    else parts.wakeGuest(g, Math.min(doubtMs, silentMs > now.bootMs ? silentMs : now.bootMs + lookMs));
    return true;
  }
  if (!runsElsewhere(parts, g, now)) return false;
  setPhase(g, "idle", "runs on another host that has not claimed it yet");
  parts.wakeGuest(g, now.bootMs + lookMs);
  return true;
}

function isDue(parts: ControllerContext, g: GuestState, promise: PromisedGuest, dueMs: number, now: Now): boolean {
  if (!mayClaim(parts, g, promise, now)) {
    setPhase(g, "idle", whyNot(parts, g, promise, now.bootMs));
    if (avoidsUntilMs(g) > now.bootMs) parts.wakeGuest(g, avoidsUntilMs(g));
    return false;
  }
  if (dueMs <= now.bootMs) return true;
  setPhase(g, "idle", whyLater(parts, g, now));
  parts.wakeGuest(g, dueMs);
  return false;
}

/** Of a guest that needs no plan: asked for by an operator, handed to this host, or its own from before. */
function hasMemory(parts: ControllerContext, g: GuestState, { memoryKib }: PromisedGuest, now: Now): boolean {
  // What ran here comes back, also where more was promised than there is: such fleets have lived with it.
  const leftKib = g.known?.owner === parts.self ? memoryUnusedKib(parts.here) : memoryLeftKib(parts.here);
  if (g.claimRequested || parts.rules.fitsOwnBooks(leftKib, memoryKib)) return true;
  setPhase(g, "idle", "not enough memory here");
  parts.wakeGuest(g, now.bootMs + memoryLookMs);
  return false;
}

/** True when the voters are asked now. */
function claim(parts: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.nextTryMs > now.bootMs) {
    setPhase(g, "idle", parts.claimant.takenBy(g.guest) ?? "no host runs it; the claim will be retried shortly");
    parts.wakeGuest(g, g.nextTryMs);
    return false;
  }
  if (freeSlots(parts.here, "claiming") === 0) {
    setPhase(g, "idle", "no host runs it; queued behind other claims on this host");
    parts.awaitRoom(g, "claiming");
    return false;
  }
  parts.here.claimPace.begin(now);
  setPhase(g, "claiming", "no host runs it; claim in progress");
  const evenIfReserved = now.bootMs >= g.knownSinceMs + reservedMs;
  parts.claimant.propose(
    g.guest,
    { kind: "claim", evenIfReserved, leavesMissing: !isVouchedFor(parts, g) },
    ownerOf(g),
  );
  parts.advertChanged(g);
  return true;
}

/** An operator has asked for it here, or has said that its owner is off: that one is not waited for. */
function isVouchedFor({ here }: ControllerContext, { claimRequested: wished, known }: GuestState): boolean {
  return wished || (here.confirmedOff.get(known?.owner ?? "") ?? -1) >= (known?.inc ?? 0);
}

function leftToOwnerMs(parts: ControllerContext, g: GuestState): number {
  const owner = g.known?.owner ?? null;
  return owner === null || isVouchedFor(parts, g) ? 0 : parts.gathering.leftToMs(owner);
}

/** From when on (boot-time) every host may claim the guest; infinity while its owner lives. */
export function claimDueMs(parts: ControllerContext, g: GuestState): number {
  const { known } = g;
  const { self, holder, membership, here, claimant } = parts;
  if (known === undefined) return here.startedMs + settleMs;
  if (known.owner === self) return 0;
  const presentInc = known.owner === null ? 0 : (parts.gossip.store.hosts.get(known.owner)?.inc ?? 0);
  if (parts.rules.isOutlived(known, presentInc)) return leftToOwnerMs(parts, g);
  // Seen fenced by a majority (`confirm-dead`): that holds, whatever voters in quarantine say of their own disks.
  if (known.owner !== null && claimant.fences.isFenced(known.owner, known.inc)) return 0;
  if (known.owner !== null) {
    const fenceableMs = holder.late.fenceableFromMs(membership.voterIds, known.owner, known.inc);
    return Math.max(fenceableMs, leftToOwnerMs(parts, g));
  }
  if (known.next === self) return 0;
  return known.next === undefined ? g.knownSinceMs : reservedUntilMs(parts, g, known.next);
}

/** The destination of a migration has the guest's only memory. Slow disks may delay its claim, so it is waited for while it responds. */
function reservedUntilMs({ gossip }: ControllerContext, { known, knownSinceMs }: GuestState, next: HostId): number {
  const word = runName(known?.runId ?? "");
  const hasTicket = !["", crashWord].includes(word) && lostStoreHost(word) === undefined;
  const heardMs = hasTicket ? Math.min(gossip.heardMs(next) ?? 0, knownSinceMs + slowHandoverMs) : 0;
  return Math.max(knownSinceMs, heardMs) + reservedMs;
}

/** The registers name this host, but it does not own the guest and may not have it: a claim cut short by a crash. */
function isOrphan(parts: ControllerContext, g: GuestState, promise: PromisedGuest): boolean {
  if (g.known?.owner !== parts.self || g.claim.is === "released") return false;
  return promise.wanted === "down" || !promise.eligible || parts.here.draining || !parts.here.hypervisor;
}

function tellOrphan(parts: ControllerContext, g: GuestState, now: Now): void {
  if (!parts.holder.isLeased(now) || g.known === undefined) return;
  const { inc, epoch } = g.known;
  setClaim(parts, g, { is: "released", claim: { inc, epoch } });
  parts.wakeGuest(g, now.bootMs);
}

/** Another host's turn comes first. */
function whyLater(parts: ControllerContext, g: GuestState, now: Now): string {
  if (g.known === undefined) return "its state is not known yet";
  const leftS = Math.ceil((leftToOwnerMs(parts, g) - now.bootMs) / 1_000);
  const { owner } = g.known;
  if (leftS > 0)
    return `reserved for another ${leftS} s for ${owner}, which may still be booting; \`berth confirm-dead ${owner}\` ends the wait`;
  if (owner !== null && parts.holds.holdsHost(owner))
    return `its owner ${owner} has not renewed its lease, but is held`;
  if (g.known.owner !== null) return `its owner ${g.known.owner} has not renewed its lease`;
  return `briefly reserved for ${g.known.next ?? "others"}`;
}

function whyNot(parts: ControllerContext, g: GuestState, promise: PromisedGuest, nowMs: number): string {
  if (promise.wanted === "down") return whyDown(promise);
  if (promise.guarded === true) return "promised on other hosts only";
  if (!promise.classMatch) return `class ${promise.placementKey} is not defined here`;
  if (!promise.eligible) return "hypervisor or image is missing here";
  const obstacle = ownObstacle(parts, g);
  if (obstacle !== undefined) return obstacle;
  if (parts.here.draining) return "this host is being drained";
  if (isCordonedOff(parts, g)) return "this host is cordoned";
  if (!parts.here.hypervisorUp) return "the hypervisor is not responding";
  if (avoidsUntilMs(g) > nowMs) return "released by this host; temporarily left to other hosts";
  return "this host's lease is missing or about to expire, or its dead-man is not responding";
}
