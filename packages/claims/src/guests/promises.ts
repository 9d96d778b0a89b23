/** Tracks the promised names until their guests end, because a running guest of any other name predates Berth. */

import type { Now } from "../base/time.ts";
import type { GuestId, PromisedGuest } from "../base/types.ts";
import { hashText } from "../placement/rendezvous.ts";
import { learnFromGossip } from "./adverts.ts";
import { type ControllerContext, stateOf } from "./context.ts";
import type { Deletions } from "./deletions.ts";
import { rememberNames } from "./forgetting.ts";
import { runsIfPinned } from "./running/pinning.ts";
import { forgetFailures, retry } from "./running/runs.ts";
import { endCondition } from "./state/conditions.ts";
import { acceptPromise, dropPromise } from "./state/policy.ts";
import { forgetStartFailures } from "./state/start.ts";
import { type GuestState, isActive } from "./state.ts";

export class Promises {
  readonly #context: ControllerContext;
  readonly #deletions: Deletions;
  readonly #everPromised = new Set<GuestId>();
  /** The promises as policy states them, without stop orders applied. */
  #promised: readonly PromisedGuest[] = [];
  #hasChanged = false;

  constructor(context: ControllerContext, deletions: Deletions) {
    this.#deletions = deletions;
    this.#context = context;
  }

  restore(names: readonly GuestId[]): void {
    for (const name of names) this.#everPromised.add(name);
  }

  has(guest: GuestId): boolean {
    return this.#everPromised.has(guest);
  }

  forget(guest: GuestId): void {
    if (this.#everPromised.delete(guest)) this.#hasChanged = true;
  }

  /** A promise that is the same object as before is unchanged. */
  replace(promised: readonly PromisedGuest[], now: Now): void {
    const { all, here, advertChanged, touch } = this.#context;
    const unchanged = new Set(promised.filter((p) => all.get(p.guest)?.promise === p));
    here.policySeen = true;
    this.#promised = promised;
    here.wantsPins = promised.some(runsIfPinned);
    const names = new Set(promised.map((p) => p.guest));
    for (const g of all.values())
      if (g.promise !== undefined && !names.has(g.guest)) {
        dropPromise(g, now);
        this.#deletions.onPromiseDropped(g.guest);
        advertChanged(g);
      }
    const wanted = promised.filter((p) => p.wanted !== "down");
    const policy = `${wanted.length}.${wanted.reduce((hash, p) => hash ^ hashText(p.guest), 0) >>> 0}`;
    if (policy !== here.policy) {
      here.policy = policy;
      here.policyReceivedMs = now.bootMs;
      here.newlyWanted = wanted.filter((p) => (all.get(p.guest)?.promise?.wanted ?? "down") === "down").length;
    }
    for (const promise of promised) this.#deletions.onPromise(promise, now);
    for (const promise of promised) this.#applyPromise(this.#withStop(promise), now);
    // Before the first observation it is unknown what runs. If this agent run ends before then, the names must still be
    // new to the next run.
    if (here.observedOnce) this.#remember(names);
    const matches = new Set(promised.filter((p) => p.eligible).map((p) => p.placementKey));
    here.matches = [...matches].sort();
    here.prefers = [...new Set(promised.flatMap((p) => p.preferred ?? []))].sort();
    for (const g of all.values()) if (!(g.promise && unchanged.has(g.promise) && this.#isLeftToOwner(g))) touch(g);
  }

  /** Nothing that this host does about such a guest depends on the other guests' promises. */
  #isLeftToOwner(g: GuestState): boolean {
    const { self } = this.#context;
    const isAbsent = g.claim.is === "free" && g.observed === undefined && g.arrival === undefined && !g.isNew;
    const isOwned = (g.known?.owner ?? self) !== self && g.known?.next === undefined && g.vacancy === undefined;
    return isAbsent && isOwned && g.reasonCode === undefined && this.#deletions.stageOf(g.guest) === undefined;
  }

  /** Applies the stop orders of these guests, which may have begun or ended. */
  applyStops(changed: ReadonlySet<GuestId>): void {
    const { all, touch } = this.#context;
    for (const promised of this.#promised.filter(({ guest }) => changed.has(guest))) {
      const [g, promise] = [all.get(promised.guest), this.#withStop(promised)];
      if (g === undefined || g.promise?.stoppedBy === promise.stoppedBy) continue;
      acceptPromise(g, promise);
      forgetFailures(g);
      touch(g);
    }
  }

  #withStop(promise: PromisedGuest): PromisedGuest {
    const { holds, rules } = this.#context;
    const stoppedBy = holds.stops.stoppedBy(promise.guest);
    return stoppedBy !== undefined && rules.obeysStop() ? { ...promise, wanted: "down", stoppedBy } : promise;
  }

  #applyPromise(promise: PromisedGuest, now: Now): void {
    const { all, gossip, holds, advertChanged } = this.#context;
    const isUnknown = !all.has(promise.guest);
    const g = stateOf(this.#context, promise.guest);
    if (g.lastPromise?.eligible !== promise.eligible) forgetStartFailures(g);
    if (g.lastPromise !== undefined && g.lastPromise.definition !== promise.definition) retry(this.#context, g, now);
    acceptPromise(g, promise, !this.has(promise.guest) && !this.#isDeleted(promise.guest));
    endCondition(g, "leavingSinceMs");
    if (isActive(g) || holds.stops.overflow(g.guest) !== undefined) advertChanged(g);
    // Hosts that received this policy earlier may already have claimed the guest.
    if (isUnknown)
      for (const [origin, body] of gossip.store.guest(g.guest))
        learnFromGossip(this.#context, g, { origin, body }, now);
  }

  onFirstObservation(): void {
    const promised = [...this.#context.all.values()].filter((g) => g.promise !== undefined);
    this.#remember(new Set(promised.map((g) => g.guest)));
  }

  #remember(names: ReadonlySet<GuestId>): void {
    const present = new Set([...names].filter((guest) => !this.#isDeleted(guest)));
    if (rememberNames(this.#everPromised, present)) this.#store();
  }

  #isDeleted(guest: GuestId): boolean {
    return this.#deletions.stageOf(guest) === "done";
  }

  /** Writes one record for all names that a step has forgotten. */
  persist(): void {
    if (this.#hasChanged) this.#store();
  }

  #store(): void {
    this.#hasChanged = false;
    this.#context.outbox.persist({ kind: "promised", value: [...this.#everPromised] });
  }
}
