/**
 * Evaluates each guest of this host whenever something about it may have changed; the logic is level-triggered. An
 * evaluation compares policy, the register, the observed state and the lease, and issues at most one action.
 */

import type { Intent, Outcome } from "../claimant/proposal.ts";
import { marksOf, type ResourceId } from "../claimant/resource-claims.ts";
import type { HostEvent, OperatorCommand } from "../events.ts";
import type { GossipEntry } from "../messages.ts";
import type { DeadManFeed } from "../ready.ts";
import type { DurableRecord } from "../records.ts";
import type { Now } from "../time.ts";
import type { GuestId, GuestObservation, HostId, PromisedGuest } from "../types.ts";
import { Advertiser } from "./advertiser.ts";
import { balanceByItself } from "./auto-balance.ts";
import { type ControllerContext, deadManAlive, stateOf } from "./context.ts";
import { confirmOff } from "./disk-fence.ts";
import { allowBoot } from "./drain-terms.ts";
import { evaluate } from "./evaluate.ts";
import { isForgettable } from "./forgetting.ts";
import { noteFrozen } from "./frozen.ts";
import { LoadCount } from "./load.ts";
import { applyObservations, noteActDone } from "./observations.ts";
import { onOutcome } from "./outcomes.ts";
import { refreshDueMs, refreshMs } from "./owned.ts";
import { makePlan } from "./planning.ts";
import { Promises } from "./promises.ts";
import { recoverGuests } from "./recovery.ts";
import { clearOldIncarnation } from "./reincarnation.ts";
import { retry } from "./runs.ts";
import { effectivePromise } from "./state.ts";
import { WorkQueue } from "./work-queue.ts";

type Callbacks = "wakeGuest" | "touch" | "awaitRoom" | "forgetName" | "feedChanged" | "advertChanged";

export class GuestController {
  readonly parts: ControllerContext;
  readonly #turns: WorkQueue;
  readonly #news: Advertiser;
  readonly #promises: Promises;
  readonly #load: LoadCount;
  /**
   * Guests that were evaluated while the dead-man's heartbeat was overdue, which is frequent on an overloaded host. The
   * next heartbeat re-evaluates them.
   */
  readonly #unguarded = new Set<GuestId>();
  /** The dead-man's file must be written again. */
  feedDirty = true;
  /** This host's advert may have changed. */
  hostDirty = true;

  constructor(context: Omit<ControllerContext, "all" | Callbacks>) {
    this.#turns = new WorkQueue(context);
    this.parts = {
      ...context,
      all: new Map(),
      awaitRoom: (g, portion) => this.#turns.awaitRoom(g.guest, portion),
      wakeGuest: (g, atMs) => this.#turns.wake(g.guest, atMs),
      touch: (g) => this.#turns.touch(g.guest),
      forgetName: (g) => this.#promises.forget(g.guest),
      feedChanged: () => {
        this.feedDirty = true;
      },
      advertChanged: (g) => this.#news.changed(g.guest),
    };
    this.#news = new Advertiser(this.parts);
    this.#promises = new Promises(this.parts);
    this.#load = new LoadCount(context);
  }

  /** When the next evaluation is due (boot time). */
  get nextMs(): number {
    const { plans, claimPace } = this.parts.here;
    return Math.min(this.#turns.nextMs, plans.nextMs, claimPace.nextMs);
  }

  /** Restores the state of the previous agent run. `feed` is present only if that run was in the same boot. */
  load(durable: readonly DurableRecord[], feed: DeadManFeed | undefined): void {
    for (const record of durable) if (record.kind === "promised") this.#promises.recall(record.value);
    recoverGuests(this.parts, durable, feed);
    this.touchAll();
  }

  /** Returns the resource claims of a proposal. A refresh of a guest that this host does not own takes none. */
  marksOf(guest: GuestId, intent: Intent["kind"]): readonly ResourceId[] {
    const g = this.parts.all.get(guest);
    const promise = g === undefined ? undefined : effectivePromise(g);
    const holds = intent === "claim" || (intent === "refresh" && g?.claim.is === "owned");
    return promise === undefined || !holds ? [] : marksOf({ ...promise, uuid: g?.observed?.uuid ?? promise.uuid });
  }

  /** Whether the guest may start only once no other host can reach its disks. */
  fencesDisks(guest: GuestId): boolean {
    const promise = this.parts.all.get(guest)?.promise;
    return promise?.diskFence !== undefined || promise?.acquiresDisks === true;
  }

  /** Re-evaluates the guests that one of these hosts is known to own. */
  touchOwnedBy(hosts: ReadonlySet<HostId>): void {
    for (const g of this.parts.all.values()) {
      const owner = g.known?.owner ?? null;
      if (owner !== null && hosts.has(owner)) this.parts.touch(g);
    }
  }

  touchAll(): void {
    for (const g of this.parts.all.values()) this.parts.touch(g);
  }

  onDeadManAlive(frozen: readonly GuestId[]): void {
    noteFrozen(this.parts, frozen);
    for (const name of this.#unguarded) this.#turns.touch(name);
    this.#unguarded.clear();
  }

  /** Retries pending claims immediately after the lease was gained or lost. */
  onLeaseChange(): void {
    for (const g of this.parts.all.values()) if (g.claim.is !== "owned") g.nextTryMs = 0;
    this.hostDirty = true;
    this.touchAll();
  }

  onPolicy(promised: readonly PromisedGuest[], now: Now): void {
    this.#promises.take(promised, now);
    this.feedDirty = true;
    this.hostDirty = true;
    this.touchAll();
  }

  /** Applies changed stop orders. Cheap if there are no changes. */
  applyStops(): void {
    if (!this.#promises.applyStops()) return;
    this.feedDirty = true;
    this.hostDirty = true;
  }

  /** Applies the complete list of domains. A guest that is not listed is off. */
  onObserved(observed: readonly GuestObservation[], now: Now): void {
    const first = !this.parts.here.observedOnce;
    applyObservations(this.parts, observed, now);
    if (!first) return;
    this.#promises.looked();
    this.touchAll();
  }

  onActDone(done: Extract<HostEvent, { kind: "act-done" }>, now: Now): void {
    noteActDone(this.parts, done, now);
  }

  onNews(news: readonly GossipEntry[], now: Now): void {
    this.#news.receive(news, now);
  }

  onOutcomes(outcomes: readonly Outcome[], now: Now): void {
    for (const outcome of outcomes) {
      const g = stateOf(this.parts, outcome.guest);
      onOutcome(this.parts, g, outcome, now);
      this.parts.touch(g);
    }
  }

  /** Handles an operator command for one guest. */
  wish(wish: Extract<OperatorCommand, { readonly guest: GuestId }>, now: Now): void {
    const g = stateOf(this.parts, wish.guest);
    if (wish.kind === "move" && g.claim.is === "owned" && wish.to !== this.parts.self)
      g.departure = { wish: { to: wish.to, boots: wish.boots } };
    if (wish.kind === "stay" && g.departure !== undefined) g.departure.wish = undefined;
    if (wish.kind === "release" && g.claim.is === "owned") {
      const { to, mayStrand, byDrain } = wish;
      g.release = { to, ...(mayStrand && { mayStrand }), ...(byDrain && { byDrain }) };
      if (byDrain) allowBoot(this.parts, g.guest);
    }
    if (wish.kind === "retry" && g.claim.is === "owned") retry(this.parts, g, now);
    if (wish.kind === "claim") g.claimRequested = true;
    g.nextTryMs = 0;
    this.parts.touch(g);
  }

  /** Records an operator's confirmation that a host is off. */
  onConfirmedOff(host: HostId, inc = this.newestIncarnation(host)): void {
    confirmOff(this.parts, host, inc);
    this.touchAll();
  }

  /** Returns the newest known incarnation of a host. */
  newestIncarnation(host: HostId): number {
    let inc = this.parts.gossip.store.hosts.get(host)?.inc ?? 1;
    for (const g of this.parts.all.values()) if (g.known?.owner === host) inc = Math.max(inc, g.known.inc);
    return inc;
  }

  /** Handles a new configuration. Its profile may differ, and the dead-man's file contains the profile's times. */
  onConfigChange(now: Now): void {
    this.feedDirty = true;
    // Refresh the claims soon, for any new voter that missed the copy.
    for (const g of this.parts.all.values()) g.nextRefreshMs = Math.min(g.nextRefreshMs, refreshDueMs(now, refreshMs));
    this.touchAll();
  }

  /** Stops the old incarnation's guests. Returns true once all are gone and their claims are dropped. */
  clearOldIncarnation(now: Now): boolean {
    return clearOldIncarnation(this.parts, now);
  }

  /**
   * Evaluates every guest that is due or was touched. While `clearing`, an old incarnation is being stopped and owned
   * guests are skipped.
   */
  run(now: Now, clearing: boolean): void {
    const { all, claimant, here, holder, membership } = this.parts;
    for (const name of this.#turns.take(all, now)) {
      const g = all.get(name);
      if (g === undefined || (clearing && g.claim.is === "owned")) continue;
      this.#turns.look(name, () => evaluate(this.parts, g, now));
      if (!deadManAlive(here, now)) this.#unguarded.add(name);
      this.#load.count(g);
      if (!isForgettable(this.parts, g, now)) continue;
      all.delete(name);
      this.#unguarded.delete(name);
      claimant.abandon(name);
      this.#turns.forget(name);
      this.#news.withdraw(name, now);
    }
    if (here.claiming === 0)
      here.claimPace.idle(now, membership.config.profile, here.starting > 0 || holder.isStrained(now));
    makePlan(this.parts, now);
    balanceByItself(this.parts, now);
  }

  /** Publishes the adverts that changed. */
  advertise(now: Now): void {
    const loadChanged = this.#load.takeNews();
    this.#news.publish(this.hostDirty || loadChanged, now);
    this.hostDirty = false;
  }
}
