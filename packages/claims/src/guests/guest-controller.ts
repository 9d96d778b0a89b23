/**
 * Evaluates each guest of this host whenever something about it may have changed; the logic is level-triggered. An
 * evaluation compares policy, the register, the observed state and the lease, and issues at most one action.
 */

import type { FormerGuest, HostEvent, OperatorCommand } from "../base/events.ts";
import type { DeadManFeed } from "../base/ready.ts";
import type { Now } from "../base/time.ts";
import type { GuestId, GuestObservation, HostId, PromisedGuest } from "../base/types.ts";
import { diskRequestOf, type Intent, type Outcome } from "../claimant/proposal.ts";
import { type ResourceId, resourcesOf } from "../claimant/resource-claims.ts";
import type { GossipEntry } from "../formats/messages.ts";
import { slotRegister } from "../formats/orders.ts";
import type { DurableRecord } from "../formats/records.ts";
import { Advertiser } from "./advertiser.ts";
import { noteOwner } from "./claiming/first-claim.ts";
import { onOutcome } from "./claiming/outcomes.ts";
import { makePlan } from "./claiming/planning.ts";
import { type ControllerContext, deadManAlive, stateOf } from "./context.ts";
import { Deletions } from "./deletions.ts";
import { evaluate } from "./evaluate.ts";
import { isForgettable } from "./forgetting.ts";
import { autoBalance } from "./leaving/auto-balance.ts";
import { allowBoot } from "./leaving/drain-terms.ts";
import { clearOldIncarnation } from "./leaving/reincarnation.ts";
import { LoadCounter } from "./load.ts";
import { applyActionResult, applyObservations } from "./observations.ts";
import { Promises } from "./promises.ts";
import { recoverGuests } from "./recovery.ts";
import { confirmOff } from "./running/disk-fence.ts";
import { noteFrozen } from "./running/frozen.ts";
import { retry } from "./running/runs.ts";
import { allowProposal, requestClaim } from "./state/candidacy.ts";
import { advanceRefresh } from "./state/claim.ts";
import { requestMove, requestRelease, withdrawMove } from "./state/departure.ts";
import { effectivePromise } from "./state.ts";
import { WorkQueue } from "./work-queue.ts";

type Callbacks =
  | "wakeGuest"
  | "touch"
  | "awaitSlot"
  | "ignoreDeadMan"
  | "forgetName"
  | "isNameReused"
  | "feedChanged"
  | "advertChanged";

export class GuestController {
  readonly context: ControllerContext;
  readonly #queue: WorkQueue;
  readonly #advertiser: Advertiser;
  readonly #promises: Promises;
  readonly #deletions: Deletions;
  readonly #load: LoadCounter;
  /**
   * Guests that were evaluated while the dead-man's heartbeat was overdue, which is frequent on an overloaded host. The
   * next heartbeat re-evaluates them.
   */
  readonly #awaitingDeadMan = new Set<GuestId>();
  feedDirty = true;
  hostDirty = true;

  constructor(context: Omit<ControllerContext, "all" | Callbacks>) {
    this.#queue = new WorkQueue(context);
    this.context = {
      ...context,
      all: new Map(),
      awaitSlot: (g, kind) => this.#queue.awaitSlot(g.guest, kind),
      ignoreDeadMan: (g) => this.#awaitingDeadMan.delete(g.guest),
      wakeGuest: (g, atMs) => this.#queue.wake(g.guest, atMs),
      touch: (g) => this.#queue.touch(g.guest),
      forgetName: (guest) => this.#promises.forget(guest),
      isNameReused: (guest) => this.#deletions.stageOf(guest) === "reused",
      feedChanged: () => {
        this.feedDirty = true;
      },
      advertChanged: (g) => this.#advertiser.changed(g.guest),
    };
    this.#advertiser = new Advertiser(this.context);
    this.#deletions = new Deletions(this.context);
    this.#promises = new Promises(this.context, this.#deletions);
    this.#load = new LoadCounter(context);
  }

  /** When the next evaluation is due (boot time). */
  get nextMs(): number {
    const { plans, claimPace, claiming } = this.context.here;
    // A pause cannot end while a claim is in progress, so its end would be due forever.
    return Math.min(this.#queue.nextMs, plans.nextMs, claiming === 0 ? claimPace.nextMs : Number.POSITIVE_INFINITY);
  }

  /** Restores the state of the previous agent run. `feed` is present only if that run was in the same boot. */
  load(durable: readonly DurableRecord[], feed: DeadManFeed | undefined): void {
    for (const record of durable) if (record.kind === "promised") this.#promises.restore(record.value);
    this.#deletions.restore(durable);
    recoverGuests(this.context, durable, feed);
    this.touchAll();
  }

  /** Returns the resource claims of a proposal. A refresh of a guest that this host does not own takes none. */
  resourcesOf(guest: GuestId, intent: Intent): readonly ResourceId[] {
    const g = this.context.all.get(guest);
    const promise = g === undefined ? undefined : effectivePromise(g);
    const holds = intent.kind === "claim" || (intent.kind === "refresh" && g?.claim.is === "owned");
    if (promise === undefined || !holds) return [];
    const requested = diskRequestOf(intent)?.identity;
    const disks = requested === undefined ? (promise.disks ?? []) : [requested, ...(promise.disks ?? [])];
    return resourcesOf({ disks, uuid: g?.observed?.uuid ?? promise.uuid });
  }

  /** Whether the guest may start only once no other host can reach its disks. */
  fencesDisks(guest: GuestId): boolean {
    const promise = this.context.all.get(guest)?.promise;
    return promise?.diskFence !== undefined || promise?.acquiresDisks === true;
  }

  touchOwnedBy(hosts: ReadonlySet<HostId>): void {
    for (const g of this.context.all.values()) {
      const owner = g.known?.owner ?? null;
      if (owner !== null && hosts.has(owner)) this.context.touch(g);
    }
  }

  touchAll(): void {
    for (const g of this.context.all.values()) this.context.touch(g);
  }

  onDeadManAlive(frozen: readonly GuestId[]): void {
    noteFrozen(this.context, frozen);
    for (const name of this.#awaitingDeadMan) this.#queue.touch(name);
    this.#awaitingDeadMan.clear();
  }

  onLeaseChange(): void {
    for (const g of this.context.all.values()) if (g.claim.is !== "owned") allowProposal(g);
    this.hostDirty = true;
    this.touchAll();
  }

  onPolicy(promised: readonly PromisedGuest[], now: Now): void {
    this.#promises.replace(promised, now);
    this.feedDirty = true;
    this.hostDirty = true;
  }

  onFormerGuests(guests: readonly FormerGuest[], now: Now): void {
    const { all, here } = this.context;
    for (const { guest, ending } of here.policySeen && here.observedOnce ? guests : []) {
      const g = all.get(guest);
      if (g?.promise !== undefined || g?.claim.is === "owned") continue;
      if (ending === "deletion" && this.#promises.has(guest) && !this.context.isNameReused(guest))
        this.#deletions.onMissed(guest, now);
      else this.#deletions.end(guest, "abandonment", now);
    }
  }

  /** Applies changed stop orders, and evaluates only their guests again. */
  applyStops(): void {
    const { all, holds, touch } = this.context;
    const changed = holds.stops.takeChangedOrders();
    if (changed.size === 0) return;
    this.#promises.applyStops(changed);
    // The maintenance slot is stored as a stop order, and may concern any guest.
    for (const g of changed.has(slotRegister) ? all.values() : [...changed].flatMap((guest) => all.get(guest) ?? [])) {
      if (g.claim.is !== "owned") allowProposal(g);
      touch(g);
    }
    this.feedDirty = true;
    this.hostDirty = true;
  }

  /** Applies the complete list of domains. A guest that is not listed is off. */
  onObserved(observed: readonly GuestObservation[], now: Now): void {
    const first = !this.context.here.observedOnce;
    applyObservations(this.context, observed, now);
    if (!first) return;
    this.#promises.onFirstObservation();
    this.touchAll();
  }

  onActionDone(done: Extract<HostEvent, { kind: "act-done" }>, now: Now): void {
    applyActionResult(this.context, done, now);
  }

  onAdverts(updates: readonly GossipEntry[], now: Now): void {
    this.#advertiser.receive(updates, now);
    const { reports, here } = this.context;
    for (const origin of new Set(updates.map((entry) => entry.origin)))
      if (reports.onAdverts(origin, now))
        for (const [guest, host] of here.awaitedHosts) if (host === origin) this.#queue.touch(guest);
  }

  onOutcomes(outcomes: readonly Outcome[], now: Now): void {
    for (const outcome of outcomes) {
      const g = stateOf(this.context, outcome.guest);
      onOutcome(this.context, g, outcome, now);
      this.context.touch(g);
    }
  }

  onCommand(command: Extract<OperatorCommand, { readonly guest: GuestId }>, now: Now): void {
    const g = stateOf(this.context, command.guest);
    if (command.kind === "move" && g.claim.is === "owned" && command.to !== this.context.self)
      requestMove(g, command.to, command.boots);
    if (command.kind === "stay") withdrawMove(g);
    if (command.kind === "release" && g.claim.is === "owned") {
      const { to, mayStrand, byDrain } = command;
      requestRelease(g, { to, ...(mayStrand && { mayStrand }), ...(byDrain && { byDrain }) });
      if (byDrain) allowBoot(this.context, g.guest);
    }
    if (command.kind === "retry" && g.claim.is === "owned") retry(this.context, g, now);
    if (command.kind === "claim") requestClaim(g);
    allowProposal(g);
    this.context.touch(g);
  }

  /** Unlike the dead hosts of a reset, which a host may learn of long afterwards, `confirm-dead` also ends pins. */
  onConfirmedDead(host: HostId, now: Now, inc: number): void {
    this.context.pins.onConfirmedDead(host, inc);
    this.onConfirmedOff(host, now, inc);
  }

  onConfirmedOff(host: HostId, now: Now, inc = this.newestIncarnation(host)): void {
    confirmOff(this.context, host, inc);
    if (inc >= this.newestIncarnation(host)) this.context.reports.onConfirmedOff(host, now);
    this.touchAll();
  }

  newestIncarnation(host: HostId): number {
    let inc = this.context.gossip.store.hosts.get(host)?.inc ?? 1;
    for (const g of this.context.all.values()) if (g.known?.owner === host) inc = Math.max(inc, g.known.inc);
    return inc;
  }

  /** The new profile may differ, and the dead-man's file contains the profile's times. */
  onConfigChange(now: Now): void {
    this.feedDirty = true;
    // Refresh the claims soon, for any new voter that missed the copy.
    for (const g of this.context.all.values()) advanceRefresh(g, now);
    this.touchAll();
  }

  /** Stops the old incarnation's guests. Returns true once all are gone and their claims are dropped. */
  clearOldIncarnation(isSameBoot: boolean, now: Now): boolean {
    return clearOldIncarnation(this.context, isSameBoot, now);
  }

  /** While `clearing`, an old incarnation is being stopped and owned guests are skipped. */
  run(now: Now, clearing: boolean): void {
    const { all, claimant, here, holder, membership } = this.context;
    here.plans.claimMs = claimant.time.claimMs(now);
    for (const name of this.#queue.take(all, now)) {
      const g = all.get(name);
      if (g === undefined || (clearing && g.claim.is === "owned")) continue;
      if (!deadManAlive(here, now)) this.#awaitingDeadMan.add(name);
      noteOwner(this.context, g, now);
      if (this.#deletions.advance(g, now)) this.applyStops();
      this.#queue.evaluate(name, () => evaluate(this.context, g, now));
      this.#load.count(g);
      if (!isForgettable(this.context, g, now)) continue;
      all.delete(name);
      this.#awaitingDeadMan.delete(name);
      claimant.abandon(name);
      this.#queue.forget(name);
      this.#advertiser.withdraw(name, now);
    }
    if (here.claiming === 0)
      here.claimPace.idle(now, membership.config.profile, here.starting > 0 || holder.isStrained(now));
    makePlan(this.context, now);
    autoBalance(this.context, now);
    this.context.reports.tick(now);
    this.#deletions.persist();
    this.#promises.persist();
  }

  advertise(now: Now): void {
    const loadChanged = this.#load.takeChanged();
    this.#advertiser.publish(this.hostDirty || loadChanged, now);
    this.hostDirty = false;
  }
}
