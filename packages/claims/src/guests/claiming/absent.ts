import { slowHandoverMs } from "../../base/move-state.ts";
import type { Now } from "../../base/time.ts";
import type { HostId, PromisedGuest } from "../../base/types.ts";
import { reservedMs } from "../../claimant/on-prepare-reply.ts";
import { settleMs } from "../../gossip/startup-barrier.ts";
import type { Obstacle } from "../../placement/obstacles.ts";
import { setClaim } from "../claim-change.ts";
import { type ControllerContext, freeSlots } from "../context.ts";
import { holdReason } from "../orders/held-guests.ts";
import { endAvoidance } from "../state/candidacy.ts";
import { noteSilenceCheck } from "../state/known-claim.ts";
import { type Reason, setPhase } from "../state/phase.ts";
import { endVacancy, noteVacant } from "../state/vacancy.ts";
import { type GuestState, ownerOf, whyDown } from "../state.ts";
import { avoidsUntilMs, claimObstacle, mayClaim } from "./candidates.ts";
import { silenceDueMs, verifyClaim, verifyDueMs } from "./claim-verification.ts";
import { freshMs, isFresh, runsElsewhere } from "./copies.ts";
import { awaitsReport } from "./first-claim.ts";
import { awaitsPinnedOwner, awaitsUnguardedOwner } from "./pinned-elsewhere.ts";
import { fitsWithoutPlan, isOwnTurn, noteOccupied } from "./planning.ts";
import { excludes, obstacleOn, ownObstacle } from "./readiness.ts";
import { awaitsRenamedCopy } from "./renamed-copies.ts";
import { poolWait } from "./shared-pools.ts";

const pollMs = 1_000;
/** A guest that another host is adopting is polled less often in a large fleet, by this much per guest. */
const pollEachMs = 20;
const memoryPollMs = 5_000;

export function evaluateAbsent(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): void {
  if (!context.here.observedOnce || context.claimant.isProposing(g.guest)) return;
  if (isOrphan(context, g, promise)) {
    releaseOrphan(context, g, now);
    return;
  }
  const knownDueMs = claimDueMs(context, g);
  const silentMs = Number.isFinite(knownDueMs)
    ? undefined
    : Math.max(silenceDueMs(context, g), leftToOwnerMs(context, g));
  const dueMs = silentMs ?? knownDueMs;
  if (
    awaitsPinnedOwner(context, g, dueMs, now) ||
    isOwnedElsewhere(context, g, promise, silentMs, now) ||
    awaitsUnguardedOwner(context, g, dueMs, now) ||
    awaitsReport(context, g, promise, now) ||
    awaitsRenamedCopy(context, g, promise, now) ||
    awaitsPool(context, g, promise, now)
  ) {
    noteOccupied(context, g, now);
    return;
  }
  // The host to which this one left the guest has failed, so an earlier failed start must not delay the failover.
  if ((g.known?.owner ?? context.self) !== context.self && knownDueMs <= now.bootMs) endAvoidance(g);
  const isOwn = g.claimRequested || g.known?.owner === context.self || g.known?.next === context.self;
  const isReserved = g.known?.next !== undefined && dueMs > now.bootMs;
  if (isOwn || isReserved || promise.wanted === "down") endVacancy(g);
  else noteVacant(g, dueMs);
  const { vacancy } = g;
  if (!isDue(context, g, promise, dueMs, now)) return;
  if (!(vacancy === undefined ? hasMemory(context, g, promise, now) : isOwnTurn(context, g, promise, vacancy, now)))
    return;
  if (claim(context, g, now) && silentMs !== undefined) noteSilenceCheck(g, now);
}

/** @param silentMs from when to try a claim although the voters do not report the owner as late */
function isOwnedElsewhere(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  silentMs: number | undefined,
  now: Now,
): boolean {
  const held = holdReason(context, g);
  if (held !== undefined) {
    setPhase(g, "idle", held);
    return true;
  }
  if (silentMs !== undefined && (silentMs > now.bootMs || !mayClaim(context, g, promise, now))) {
    const [why, code] = silentMs > now.bootMs ? [] : whyNot(context, g, promise, now);
    const silence = why === undefined ? "" : `, which is silent; ${why}`;
    setPhase(g, "idle", `owned by ${g.known?.owner ?? "no host"}${silence}`, code);
    if (silentMs > now.bootMs) context.ignoreDeadMan(g);
    const verifyAtMs = verifyDueMs(context, g) ?? Number.POSITIVE_INFINITY;
    if (verifyAtMs <= now.bootMs) verifyClaim(context, g, now);
    else context.wakeGuest(g, Math.min(verifyAtMs, silentMs > now.bootMs ? silentMs : now.bootMs + pollMs));
    return true;
  }
  if (!runsElsewhere(context, g, now)) return false;
  // The voters never report a host as late that died before its first lease, so status must name it.
  const isSilent = [...context.gossip.store.guest(g.guest).keys()].every((host) => !isFresh(context, host, now));
  if (isSilent && awaitsReport(context, g, promise, now)) return true;
  setPhase(g, "idle", "runs on another host that has not claimed it yet");
  context.ignoreDeadMan(g);
  context.wakeGuest(g, now.bootMs + Math.max(pollMs, Math.min(freshMs(context), pollEachMs * context.all.size)));
  return true;
}

function awaitsPool(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  const why = poolWait(context, g, promise, now);
  if (why === undefined) return false;
  setPhase(g, "idle", why);
  context.wakeGuest(g, now.bootMs + pollMs);
  return true;
}

function isDue(context: ControllerContext, g: GuestState, promise: PromisedGuest, dueMs: number, now: Now): boolean {
  if (!mayClaim(context, g, promise, now)) {
    setPhase(g, "idle", ...whyNot(context, g, promise, now));
    if (avoidsUntilMs(g) > now.bootMs) context.wakeGuest(g, avoidsUntilMs(g));
    return false;
  }
  if (dueMs <= now.bootMs) return true;
  setPhase(g, "idle", whyLater(context, g, now));
  context.wakeGuest(g, dueMs);
  return false;
}

function hasMemory(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): boolean {
  if (fitsWithoutPlan(context, g, promise)) return true;
  setPhase(g, "idle", "not enough memory here", "MEMORY_SHORT");
  context.wakeGuest(g, now.bootMs + memoryPollMs);
  return false;
}

/** Returns true if a claim was proposed. */
function claim(context: ControllerContext, g: GuestState, now: Now): boolean {
  if (g.nextTryMs > now.bootMs) {
    const conflict = context.claimant.conflictOf(g.guest);
    if (conflict === undefined) setPhase(g, "idle", "no host runs it; the claim will be retried shortly");
    else setPhase(g, "idle", conflict, "RESOURCE_TAKEN");
    context.wakeGuest(g, g.nextTryMs);
    return false;
  }
  if (freeSlots(context.here, "claiming") === 0) {
    setPhase(g, "idle", "no host runs it; queued behind other claims on this host");
    context.awaitSlot(g, "claiming");
    return false;
  }
  context.here.claimPace.begin(now);
  setPhase(g, "claiming", "no host runs it; claim in progress");
  const evenIfReserved = now.bootMs >= g.knownSinceMs + reservedMs;
  const heldRecord = context.here.heldRecords.get(g.guest);
  context.claimant.propose(
    g.guest,
    {
      kind: "claim",
      evenIfReserved,
      leavesMissing: !skipsOwnerWait(context, g),
      knowsNoOwner: g.known === undefined && !g.claimRequested,
      heldRecord,
    },
    // Naming the owner sends FENCE together with PREPARE, before the register shows which record is required.
    heldRecord === undefined ? ownerOf(g) : undefined,
  );
  context.advertChanged(g);
  return true;
}

/** An operator has requested the guest here or confirmed its owner dead. */
function skipsOwnerWait({ here }: ControllerContext, { claimRequested, known }: GuestState): boolean {
  return claimRequested || (here.confirmedOff.get(known?.owner ?? "") ?? -1) >= (known?.inc ?? 0);
}

function leftToOwnerMs(context: ControllerContext, g: GuestState): number {
  const owner = g.known?.owner ?? null;
  if (owner === null || skipsOwnerWait(context, g)) return 0;
  return Math.max(context.startupBarrier.reservedUntilMs(owner), context.holder.outageGrace.untilMs(owner));
}

/** Returns the time (boot time) from which any host may claim the guest; infinity while its owner is alive. */
export function claimDueMs(context: ControllerContext, g: GuestState): number {
  const { known } = g;
  const { self, holder, membership, here, claimant } = context;
  if (known === undefined) return here.startedMs + settleMs;
  if (known.owner === self) return 0;
  const presentInc = known.owner === null ? 0 : (context.gossip.store.hosts.get(known.owner)?.inc ?? 0);
  if (context.rules.isOutlived(known, presentInc)) return leftToOwnerMs(context, g);
  // A fence that this host saw a majority acknowledge (`confirm-dead`) counts even if quarantined voters omit it.
  if (known.owner !== null && claimant.fences.isFenced(known.owner, known.inc)) return 0;
  if (known.owner !== null) {
    const fenceableMs = holder.late.fenceableFromMs(membership.voterIds, known.owner, known.inc);
    return Math.max(fenceableMs, leftToOwnerMs(context, g));
  }
  if (known.next === self) return 0;
  return known.next === undefined ? g.knownSinceMs : reservedUntilMs(context, g, known.next);
}

/**
 * The destination of a migration has the guest's only memory. Slow disks may delay its claim, so it is waited for while
 * it responds.
 */
function reservedUntilMs({ gossip }: ControllerContext, { known, knownSinceMs }: GuestState, next: HostId): number {
  const hasTicket = known !== undefined && known.run.name !== "";
  const seenMs = hasTicket ? Math.min(gossip.lastSeenMs(next) ?? 0, knownSinceMs + slowHandoverMs) : 0;
  return Math.max(knownSinceMs, seenMs) + reservedMs;
}

/** After a crash or a lost reply, the register may name this host, which neither owns the guest nor may run it. */
function isOrphan(context: ControllerContext, g: GuestState, promise: PromisedGuest): boolean {
  if (g.known?.owner !== context.self || g.claim.is === "released" || context.pins.isElsewhere(g.known)) return false;
  // Other hosts take over from an earlier incarnation by themselves, but would wait for this one forever.
  const isPresent = g.known.inc === context.holder.identity.inc;
  if (isPresent && excludes(obstacleOn(context, context.self, g.guest))) return true;
  return promise.wanted === "down" || !promise.eligible || context.here.draining || !context.here.hypervisor;
}

function releaseOrphan(context: ControllerContext, g: GuestState, now: Now): void {
  if (!context.holder.isLeased(now) || g.known === undefined) return;
  const { inc, epoch } = g.known;
  setClaim(context, g, { is: "released", claim: { inc, epoch } });
  context.wakeGuest(g, now.bootMs);
}

function whyLater(context: ControllerContext, g: GuestState, now: Now): string {
  if (g.known === undefined) return "its state is not known yet";
  const leftS = Math.ceil((leftToOwnerMs(context, g) - now.bootMs) / 1_000);
  const { owner } = g.known;
  const isLate = context.holder.outageGrace.untilMs(owner ?? "") > now.bootMs;
  if (leftS > 0)
    return `reserved for another ${leftS} s for ${owner}, which may still be ${isLate ? "reconnecting" : "booting"}; \`berth confirm-dead ${owner}\` ends the wait`;
  if (owner !== null && context.holds.holdsHost(owner))
    return `its owner ${owner} has not renewed its lease, but is held`;
  if (g.known.owner !== null) return `its owner ${g.known.owner} has not renewed its lease`;
  return `briefly reserved for ${g.known.next ?? "others"}`;
}

function whyNot(context: ControllerContext, g: GuestState, promise: PromisedGuest, now: Now): Reason {
  const obstacle = claimObstacle(context, g, promise, now);
  const texts: Partial<Record<Obstacle, string>> = {
    witness: "this host runs no guests",
    down: whyDown(promise),
    guarded: "promised on other hosts only",
    class: `class ${promise.placementKey} is not defined here`,
    image: "hypervisor or image is missing here",
    shutdown: "this host is shutting down",
    draining: "this host is being drained",
    cordoned: "this host is cordoned",
    hypervisor: "the hypervisor is not responding",
  };
  if (obstacle !== undefined) {
    const unready = texts[obstacle] === undefined ? ownObstacle(context, g) : undefined;
    return unready === undefined ? [texts[obstacle] ?? obstacle] : [unready, "START_OBSTACLE"];
  }
  if (avoidsUntilMs(g) > now.bootMs) return ["released by this host; temporarily left to other hosts"];
  return ["this host's lease is missing or about to expire, or its dead-man is not responding"];
}
