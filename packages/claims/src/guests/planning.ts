/**
 * Every host makes the same plan, alone, and at once claims its own part of it.
 *
 * Looks note which guests wait; then all of them are planned together. A plan stands for longer than news takes, and while its guests go on being taken. What no host has taken by then is
 * planned again together, without a host that took nothing.
 */
import { hostMarks, isDraining } from "../placement/host-marks.ts";
import { type Place, plan } from "../placement/plan.ts";
import type { Now } from "../time.ts";
import type { HostId, PromisedGuest } from "../types.ts";
import { shutdownMsOf } from "./actions.ts";
import { avoidsUntilMs } from "./candidates.ts";
import { type ControllerContext, memoryLeftKib } from "./context.ts";
import { isFresh } from "./copies.ts";
import { isClosed, noteTakenElsewhere } from "./drain-terms.ts";
import { awaitsOthers } from "./fresh.ts";
import { buildPlacementSnapshot, type Whereabouts, whereItIs, withoutClaimsUnderWay } from "./placement-input.ts";
import { type GuestState, setPhase } from "./state.ts";
import type { PlansWanted, Vacancy } from "./vacancy.ts";

/** A plan stands this long, and longer for each guest in it: many claims take their time, and asking beside them only makes them slower. */
const standsMs = 1_000;
const standsEachMs = 30;
const standsMaxMs = 30_000;
/** A host that let a guest pass is left out for this long. */
const passedMs = 60_000;
/** A guest for which there is no host is planned again this often. */
const nowhereMs = 2_000;
/** Guests that come free, or were taken, within this time belong to one plan: hosts come to it at slightly different moments. */
const togetherMs = 2_000;
/** How often it is seen whether fresh guests still wait for other hosts. */
const freshLookMs = 100;

/** The guest is any host's from `dueMs` on. Also noted where this host cannot have it: it counts in the plan of all. */
export function noteVacant(g: GuestState, dueMs: number): Vacancy {
  const { epoch = 0, owner = null, next } = g.known ?? {};
  if (g.vacancy?.epoch !== epoch)
    g.vacancy = {
      epoch,
      dueMs,
      isFresh: owner === null && next === undefined && g.promise?.mode !== "gossip",
      passed: new Map(),
    };
  g.vacancy.dueMs = dueMs;
  g.vacancy.takenMs = undefined;
  return g.vacancy;
}

/** It waits no more. One that a quicker host took stays in the plan that is yet to be made here, or that would differ from the others'. */
export function noteOccupied(context: ControllerContext, g: GuestState, now: Now): void {
  noteTakenElsewhere(context, g);
  const { vacancy } = g;
  if (vacancy === undefined) return;
  vacancy.takenMs ??= now.bootMs;
  const owner = g.known?.owner;
  if (typeof owner === "string") noteProgress(context.here.plans, vacancy, owner, now);
  const isTaken = vacancy.planned === undefined && (g.known?.epoch ?? 0) > vacancy.epoch;
  if (!isTaken || now.bootMs - vacancy.takenMs > togetherMs) g.vacancy = undefined;
}

function noteProgress(plans: PlansWanted, vacancy: Vacancy, owner: HostId, now: Now): void {
  const { host, progress, forMs = 0 } = vacancy.planned ?? {};
  if (owner === host) plans.tookMs.set(owner, now.bootMs);
  if (progress === undefined) return;
  // So shortly before the end it was taken by the next plan, to which that host came a moment sooner.
  if (standsUntilMs(plans, vacancy) - now.bootMs < forMs / 10) vacancy.planned = undefined;
  else {
    progress.tookMs = now.bootMs;
    progress.takers.add(owner);
  }
}

function standsUntilMs(plans: PlansWanted, { planned, dueMs }: Vacancy): number {
  if (planned === undefined) return 0;
  const tookMs = planned.progress?.tookMs ?? plans.tookMs.get(planned.host ?? "") ?? 0;
  return Math.max(planned.sinceMs, dueMs, tookMs) + planned.forMs;
}

/** Whether this host claims the guest now. Where not, the guest says why, and is looked at again in time. */
export function isOwnTurn(
  context: ControllerContext,
  g: GuestState,
  promise: PromisedGuest,
  vacancy: Vacancy,
  now: Now,
): boolean {
  const { self, here, rules } = context;
  const { planned } = vacancy;
  // No plan gives a guest to a drained or cordoned host, which comes this far only for one that it would take back.
  const isOwn = planned?.host === self || (isClosed(here) && planned?.host === null);
  if (isOwn && rules.fitsOwnBooks(memoryLeftKib(here), promise.memoryKib)) return true;
  const untilMs = standsUntilMs(here.plans, vacancy);
  if (planned !== undefined && (now.bootMs < untilMs || !rules.plansAgain())) {
    if (planned.host === self) makeRoom(context, g, planned);
    setPhase(g, "idle", waitText(self, planned));
    context.wakeGuest(g, planned.host === self || untilMs <= now.bootMs ? now.bootMs + 250 : untilMs);
    return false;
  }
  // One that took others had another plan. Were it left out, each host would leave out another, and no two plans would agree again.
  if (typeof planned?.host === "string" && planned.host !== self && planned.progress?.takers.has(planned.host) !== true)
    vacancy.passed.set(planned.host, now.bootMs + passedMs);
  vacancy.planned = undefined;
  setPhase(g, "idle", "no host runs it; waiting briefly for the other hosts");
  if (!vacancy.isFresh) here.plans.isUrgent = true;
  else if (!here.plans.fresh.has(promise.placementKey)) {
    here.plans.fresh.add(promise.placementKey);
    here.plans.nextMs = now.bootMs;
  }
  return false;
}

function waitText(self: HostId, { host, why, lacksMemory, stops }: Place): string {
  if (lacksMemory === true || (host === self && stops === undefined)) return "not enough memory here";
  if (host === null) return why;
  return host === self ? `assigned to this host, ${why}` : `no host runs it; placement assigns it to ${host}: ${why}`;
}

function makeRoom({ all, outbox, touch }: ControllerContext, { guest }: GuestState, { stops = [] }: Place): void {
  for (const other of stops.flatMap((name) => all.get(name) ?? [])) {
    if (other.claim.is !== "owned" || other.release !== undefined) continue;
    const why = `its priority is 0, and ${guest} needs its memory`;
    other.release = { to: undefined, why };
    outbox.note({
      level: "warning",
      code: "GUEST_DISPLACED",
      guest: other.guest,
      text: `shutting down ${other.guest}: ${why}`,
    });
    touch(other);
  }
}

/** Makes the plan that the looks of this step have asked for, if it is time. */
export function makePlan(context: ControllerContext, now: Now): void {
  const { plans } = context.here;
  if (!plans.isUrgent && now.bootMs < plans.nextMs) return;
  const awaited = new Map<string, boolean>();
  const waits = (key: string) => awaited.get(key) ?? awaited.set(key, awaitsOthers(context, key, now)).get(key);
  const open = [...plans.fresh].filter((key) => !waits(key));
  for (const key of open) plans.fresh.delete(key);
  plans.nextMs = plans.fresh.size > 0 ? now.bootMs + freshLookMs : Number.POSITIVE_INFINITY;
  if (!plans.isUrgent && open.length === 0) return;
  plans.isUrgent = false;
  const batch = [...context.all.values()].filter(({ vacancy, promise }) => {
    if (vacancy === undefined || vacancy.planned !== undefined || promise === undefined) return false;
    const isNear =
      vacancy.dueMs <= now.bootMs + togetherMs && (vacancy.takenMs ?? now.bootMs) >= now.bootMs - togetherMs;
    return isNear && !(vacancy.isFresh && waits(promise.placementKey));
  });
  planBatch(context, batch, now);
}

function planBatch(context: ControllerContext, batch: readonly GuestState[], now: Now): void {
  const { all, rules, gathering } = context;
  const usualMs = Math.min(standsMaxMs, standsMs + standsEachMs * batch.length);
  const names = new Set(batch.filter((g) => !goesHome(context, g, usualMs, now)).map(({ guest }) => guest));
  const heard = buildPlacementSnapshot(context, now, (g) =>
    names.has(g.guest) ? { ...whereItIs(context, g), avoids: avoided(context, g, now) } : whereItGoes(context, g, now),
  );
  const books = rules.countsClaimsOnce() ? withoutClaimsUnderWay(context, heard, now) : heard;
  const progress = { tookMs: 0, takers: new Set<HostId>() };
  for (const [guest, place] of plan(
    books,
    books.guests.filter(({ guest }) => names.has(guest)),
    rules.placement,
  )) {
    const g = all.get(guest);
    if (g?.vacancy === undefined) continue;
    const stoppingMs = Math.max(0, ...(place.stops ?? []).flatMap((name) => all.get(name) ?? []).map(shutdownMsOf));
    // All that have no host are planned again at one moment, so that priority decides who gets room that has come free.
    const forMs = place.host === null ? nowhereMs - (now.bootMs % nowhereMs) : usualMs + stoppingMs;
    const settledMs = g.vacancy.isFresh ? (gathering.readyMs(place.host ?? "") ?? 0) : 0;
    g.vacancy.planned = {
      ...place,
      sinceMs: Math.max(now.bootMs, settledMs),
      forMs,
      ...(place.host !== null && { progress }),
    };
    context.touch(g);
  }
}

/** Its owner has begun anew: it is left to that host first, which may still have to get its lease or read its policy. */
function goesHome(context: ControllerContext, g: GuestState, usualMs: number, now: Now): boolean {
  const { vacancy, known, promise } = g;
  const host = known?.owner ?? "";
  const said = context.gossip.store.hosts.get(host);
  if (vacancy === undefined || said === undefined || said.inc <= (known?.inc ?? 0) || vacancy.passed.has(host))
    return false;
  const { matches, policy } = hostMarks(said);
  if (isDraining(said) || !isFresh(context, host, now) || !(policy === "" || matches.has(promise?.placementKey ?? "")))
    return false;
  const comingMs = said.leased && policy !== "" ? 0 : context.rules.grantMs(context.membership.config.profile);
  vacancy.planned = { host, why: "it ran there", sinceMs: now.bootMs, forMs: usualMs + comingMs };
  context.touch(g);
  return true;
}

function avoided(context: ControllerContext, g: GuestState, now: Now): readonly HostId[] {
  const hosts = [...(g.vacancy?.passed ?? [])].filter(([, untilMs]) => untilMs > now.bootMs).map(([host]) => host);
  if (g.promise?.eligible !== true || avoidsUntilMs(g) > now.bootMs) hosts.push(context.self);
  // No voter may be there to call them late.
  if (g.promise?.mode === "gossip")
    hosts.push(...[...context.gossip.store.hosts.keys()].filter((host) => !isFresh(context, host, now)));
  return hosts;
}

/** Where it will be once what is planned and under way is done. */
export function whereItGoes(context: ControllerContext, g: GuestState, now: Now): Whereabouts {
  const is = whereItIs(context, g);
  const heir =
    g.plannedDestination !== undefined && g.plannedDestination.untilMs > now.bootMs
      ? g.plannedDestination.host
      : undefined;
  const handedTo = g.vacancy === undefined && g.known?.owner === null ? g.known.next : undefined;
  const host = g.act?.kind === "move" ? g.act.to : (g.vacancy?.planned?.host ?? heir ?? handedTo);
  return host === undefined || host === is.host ? is : { host, isExpected: true };
}
