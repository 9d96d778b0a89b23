/**
 * Fails over a guest whose host has lost its store (protocol, step 19). The guest cannot shut down, and its process may
 * be unkillable. So the dead-man freezes it permanently, and the claim is released with this host listed as unfenced.
 * The next owner treats it as a failover.
 */

import type { HostEvent } from "../../base/events.ts";
import type { LateWrites, StoreReport, StoreUser } from "../../base/store-report.ts";
import { isFailing } from "../../base/store-report.ts";
import type { Now } from "../../base/time.ts";
import type { GuestId, HostId } from "../../base/types.ts";
import { noRun } from "../../formats/run-id.ts";
import { planLeaving } from "../../placement/plan.ts";
import { buildPlacementSnapshot } from "../claiming/placement-input.ts";
import { expectedLocation } from "../claiming/planning.ts";
import type { ControllerContext } from "../context.ts";
import { isHeld } from "../orders/held-guests.ts";
import { ownedClaim } from "../state/claim.ts";
import { setPhase } from "../state/phase.ts";
import { recordStoreLoss, type Span, type StoreLoss } from "../state/store-loss.ts";
import { type GuestState, isActive, isUnknown } from "../state.ts";
import { proposeRelease, releaseClaim } from "./stopping.ts";

const reportValidMs = 30_000;
const decisionValidMs = 3_000;

export function onStores(context: ControllerContext, event: Extract<HostEvent, { kind: "stores" }>, now: Now): void {
  const { stores } = context.here;
  const delayMs = context.rules.storeReportDelayMs(event.delayMs ?? 0);
  const spans = event.stores.map((report) => [report.store, spanOf(report, delayMs, now)] as const);
  if (spans.length === 0) stores.byHost.delete(event.host);
  else stores.byHost.set(event.host, new Map(spans));
  const before = stores.users;
  stores.users = event.users ?? before;
  const losses = assess(context, now);
  for (const { guest } of new Set([...before, ...stores.users])) {
    const g = context.all.get(guest);
    if (g !== undefined && !context.here.surrendered.has(guest)) setLoss(context, g, losses.get(guest));
  }
}

/** Returns the interval that the report covers whether it arrived at once or after `delayMs`. It can be empty. */
function spanOf(report: StoreReport, delayMs: number, now: Now): Span {
  const latestMs = now.bootMs - report.ageMs;
  return { ...report, fromMs: latestMs - report.forMs, toMs: latestMs - delayMs };
}

export function lossText({ problem, outlook }: StoreLoss): string {
  return `${problem}; ${outlook}`;
}

function setLoss(context: ControllerContext, g: GuestState, loss: StoreLoss | undefined): void {
  const before = g.storeLoss;
  recordStoreLoss(g, loss);
  if (before === undefined && loss === undefined) return;
  context.touch(g);
  if (before?.next !== loss?.next) context.feedChanged();
  const { guest } = g;
  if (before === undefined && loss !== undefined) {
    const text = `${guest} has lost its storage: ${loss.problem}`;
    context.outbox.log({ level: "alarm", code: "STORE_LOST", guest, text });
  } else if (loss === undefined && g.claim.is === "owned" && isActive(g))
    context.outbox.log({ level: "info", code: "STORE_BACK", guest, text: `${guest} has its storage again` });
}

function assess(context: ControllerContext, now: Now): ReadonlyMap<GuestId, StoreLoss> {
  const { failoverMs = 0, users, byHost } = context.here.stores;
  const losses = new Map<GuestId, StoreLoss>();
  const due = new Map<GuestId, ReadonlySet<HostId>>();
  for (const user of users) {
    const g = context.all.get(user.guest);
    const lost = g?.claim.is === "owned" && isActive(g) ? lostStoreOf(context, g, user, now) : undefined;
    if (g === undefined || lost === undefined) continue;
    const lateWrites = (["possible", "locked", "fenced"] as const).find((kind) =>
      user.disks.some((d) => d.lateWrites === kind),
    );
    const loss = {
      problem: `${lost.store}: ${lost.why}`,
      lateWrites: lateWrites ?? "none",
    } as const;
    const overlapsMs = [...byHost.keys()].map((host) => [host, overlapMs(context, host, user, lost, now)] as const);
    const barred = whyItStays(context, g) ?? whyUnsafe(context, g, user, loss.lateWrites);
    const isReached = overlapsMs.some(([, ms]) => ms !== undefined);
    const stays = barred ?? (isReached ? undefined : "no other host is known to reach its storage");
    const proven = overlapsMs.filter(([, ms]) => context.rules.leavesLostStore(ms, failoverMs)).map(([host]) => host);
    if (barred === undefined && proven.length > 0) due.set(g.guest, new Set(proven));
    const waits = `it fails over once another host has reached its storage for ${failoverMs / 1_000} s while this one has not`;
    losses.set(g.guest, { ...loss, outlook: stays === undefined ? waits : `it stays: ${stays}`, untilMs: 0 });
  }
  for (const [guest, next] of chooseHosts(context, due, now)) {
    const loss = losses.get(guest) as StoreLoss;
    const decision =
      next === undefined
        ? { outlook: "it stays: no host that reaches its storage can take it" }
        : { outlook: `failing over to ${next}`, next, untilMs: now.bootMs + decisionValidMs };
    losses.set(guest, { ...loss, ...decision });
  }
  return losses;
}

/** The store lost first. A guest keeps using an unmounted share or a deleted key, so `lacks` alone is not a loss. */
function lostStoreOf(
  { here, self, rules }: ControllerContext,
  g: GuestState,
  { disks }: StoreUser,
  now: Now,
): Span | undefined {
  const spans = disks.flatMap((disk) => {
    const span = here.stores.byHost.get(self)?.get(disk.store ?? "");
    if (span === undefined || !isFailing(span)) return [];
    if (g.runs.diskAgainMs > 0) return span;
    const stalledMs = span.is === "hangs" ? rules.stalledMs(disk.stalledMs) : undefined;
    return stalledMs === undefined ? [] : { ...span, fromMs: Math.max(span.fromMs, now.bootMs - stalledMs) };
  });
  return spans.sort((a, b) => a.fromMs - b.fromMs)[0];
}

/** How long `host` has reached all the guest's stores while this host had lost one; undefined unless it does now. */
function overlapMs(
  { here }: ControllerContext,
  host: HostId,
  { disks }: StoreUser,
  lost: Span,
  now: Now,
): number | undefined {
  let { fromMs, toMs } = lost;
  for (const { store } of disks) {
    if (store === undefined) continue;
    const span = here.stores.byHost.get(host)?.get(store);
    if (span?.is !== "responds") return undefined;
    fromMs = Math.max(fromMs, span.fromMs);
    toMs = Math.min(toMs, span.toMs);
  }
  return now.bootMs - toMs > reportValidMs ? undefined : Math.max(0, toMs - fromMs);
}

function whyItStays(context: ControllerContext, g: GuestState): string | undefined {
  const { promise, observed } = g;
  if (context.here.stores.failoverMs === undefined) return "storage_failover_after is 0";
  if (promise?.mode === "gossip") return "in gossip mode nothing fences its copy";
  if (isHeld(context, g) || context.holds.holdsHost(context.self)) return "it is held";
  if (isUnknown(g)) return "its state is unknown";
  if (promise?.onIsolated.kind === "hold") return "on_isolated=hold keeps its memory";
  const isKeptPaused = ownedClaim(g)?.pausedByHand === true || (observed?.cause ?? "io-error") !== "io-error";
  if (promise?.wanted !== "running" || isKeptPaused) return "it is not meant to be running";
  if (g.action?.kind === "move" || g.stoppingSinceMs !== undefined) return "it is already being migrated or stopped";
  return undefined;
}

function whyUnsafe(
  context: ControllerContext,
  g: GuestState,
  user: StoreUser,
  lateWrites: LateWrites,
): string | undefined {
  const { disks, needsOperator } = user;
  const fence = needsOperator === true ? "confirmed" : g.promise?.diskFence;
  if (!context.rules.outrunsLateWrites(lateWrites, fence))
    return `its writes in flight could land after a failover, and ${fence === "confirmed" ? "disk_fence is wait" : "no fence stops them"}`;
  // The frozen process lasts until all its mounts respond.
  const own = context.here.stores.byHost.get(context.self);
  const locking = disks.filter((disk) => disk.lateWrites === "locked").map(({ store = "" }) => own?.get(store));
  const kept = locking.find((span) => span?.is === "responds");
  const lingers = disks.some(({ store = "", lateWrites }) => lateWrites !== "none" && own?.get(store)?.is === "hangs");
  return kept !== undefined && lingers ? `its copy here would keep its locks on ${kept.store}` : undefined;
}

/** Plans all due guests together, each among the hosts that are proven to reach its stores. */
function chooseHosts(
  context: ControllerContext,
  due: ReadonlyMap<GuestId, ReadonlySet<HostId>>,
  now: Now,
): (readonly [GuestId, HostId | undefined])[] {
  if (due.size === 0) return [];
  const snapshot = buildPlacementSnapshot(context, now, (g) =>
    due.has(g.guest) ? { host: context.self } : expectedLocation(context, g, now),
  );
  const guests = snapshot.guests.map((entry) => {
    const proven = due.get(entry.guest);
    if (proven === undefined) return entry;
    const others = snapshot.hosts.filter(({ host }) => !proven.has(host));
    const unproven = Object.fromEntries(others.map(({ host }) => [host, { why: "it may not reach the storage" }]));
    return { ...entry, obstacles: { ...unproven, ...entry.obstacles } };
  });
  const placements = planLeaving({ ...snapshot, guests }, [...due.keys()], context.rules.placement);
  return [...due.keys()].map((guest) => [guest, placements.get(guest)?.host ?? undefined]);
}

/** The dead-man is being asked to freeze the guest permanently. This can be withdrawn until it confirms. */
export function isSurrendering(g: GuestState): boolean {
  return g.storeLoss?.next !== undefined;
}

/** Returns true while an owned guest waits for its permanent freeze, so that nothing else is done to it. */
export function awaitsSurrender(context: ControllerContext, g: GuestState, now: Now): boolean {
  const loss = g.storeLoss;
  if (loss?.next === undefined) return false;
  if (now.bootMs >= loss.untilMs || !isActive(g) || whyItStays(context, g) !== undefined) {
    const { next: _, ...undecided } = loss;
    setLoss(context, g, undecided);
    return false;
  }
  setPhase(g, "stopping", `${loss.problem}; freezing it to fail over to ${loss.next}`);
  context.wakeGuest(g, loss.untilMs);
  if (!context.rules.awaitsFreeze()) release(context, g, now);
  return true;
}

export function noteSurrendered(context: ControllerContext, guests: readonly GuestId[]): void {
  const before = context.here.surrendered;
  if (before.size === 0 && guests.length === 0) return;
  context.here.surrendered = new Set(guests);
  for (const guest of new Set([...before, ...guests])) {
    const g = context.all.get(guest);
    if (g !== undefined && before.has(guest) !== context.here.surrendered.has(guest)) context.touch(g);
  }
}

/**
 * Releases a guest that the dead-man has frozen permanently, with its last state record and whatever has happened since
 * the request. The dead-man kills the process once that is safe.
 */
export function evaluateSurrendered(context: ControllerContext, g: GuestState, now: Now): void {
  if (g.claim.is !== "owned") proposeRelease(context, g, now);
  else if (!context.rules.awaitsLastRecord(g.recordAwaited !== undefined)) release(context, g, now);
  const awaited = g.claim.is === "owned" ? g.recordAwaited : undefined;
  const next = awaited ?? "its frozen copy is killed when the storage responds";
  setPhase(g, "stopping", `failing over because its storage is lost: ${next}`);
}

function release(context: ControllerContext, g: GuestState, now: Now): void {
  const { self, holder, rules, outbox } = context;
  // After an agent restart the details of the loss are unknown, so assume the worst.
  const { next, lateWrites = "possible", problem = "its storage is lost" } = g.storeLoss ?? {};
  const unfenced = rules.releasesUnfenced(lateWrites) ? [{ host: self, inc: holder.identity.inc }] : [];
  recordStoreLoss(g, undefined);
  outbox.log({ level: "warning", code: "STORE_FAILOVER", guest: g.guest, text: `${g.guest} fails over: ${problem}` });
  releaseClaim(context, g, { next, handover: { ...noRun, note: { kind: "lost-store", host: self }, unfenced } }, now);
}
