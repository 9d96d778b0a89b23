/**
 * Follows each deleted guest until another has claimed its name, and ends its state as `rules/lifetimes.ts` decides.
 * The deletions are persisted, because the promise that states one is removed as soon as all hosts have followed it.
 */

import type { Now } from "../base/time.ts";
import type { GuestId, PromisedGuest } from "../base/types.ts";
import type { DurableRecord, StoredDeletion } from "../formats/records.ts";
import type { GuestEnding } from "../rules/lifetimes.ts";
import { isFresh } from "./claiming/copies.ts";
import type { ControllerContext } from "./context.ts";
import { forgetTerms } from "./leaving/drain-terms.ts";
import { forgetLastRuns } from "./leaving/last-runs.ts";
import { endAvoidance, endClaimRequest } from "./state/candidacy.ts";
import { noteMovability } from "./state/departure.ts";
import { retainPromise } from "./state/policy.ts";
import { forgetFeedEntry } from "./state/process.ts";
import { forgetRuns } from "./state/runs.ts";
import { forgetStarts } from "./state/start.ts";
import { type GuestState, isActive } from "./state.ts";

/** Limit on the deletions that are remembered after their guests have left policy. The most recent are kept. */
const rememberedMax = 1_024;

export class Deletions {
  readonly #context: ControllerContext;
  readonly #deletions = new Map<GuestId, StoredDeletion>();
  #hasChanged = false;

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  restore(durable: readonly DurableRecord[]): void {
    const stored = durable.find((record) => record.kind === "deletions")?.value;
    for (const deletion of stored?.version === 1 ? stored.guests : []) this.#deletions.set(deletion.guest, deletion);
  }

  stageOf(guest: GuestId): StoredDeletion["stage"] | undefined {
    return this.#deletions.get(guest)?.stage;
  }

  /** Must precede the promise's application, so that no order for a deleted guest applies to its successor. */
  onPromise({ guest, isDeleted, hasRecordedDisks }: PromisedGuest, now: Now): void {
    const deletion = this.#deletions.get(guest);
    if (isDeleted === true) {
      if (deletion === undefined || deletion.stage === "reused") this.#note(guest, "begun");
    } else if (deletion?.stage === "begun") this.#drop(guest);
    else if (deletion?.stage === "done") {
      this.#set({ ...deletion, stage: "reused" });
      if (hasRecordedDisks !== true && this.#context.here.hypervisor) this.end(guest, "succession", now);
    }
  }

  /** Notes the orders again, because one may have been given or received since the deletion began. */
  onPromiseDropped(guest: GuestId): void {
    const stage = this.stageOf(guest);
    if (stage === "begun" || stage === "done") this.#note(guest, stage);
  }

  /** Catches up with a deletion that this host has missed, or has followed with an earlier release. */
  onMissed(guest: GuestId, now: Now): void {
    this.#note(guest, "done");
    this.end(guest, "deletion", now);
  }

  /** Precedes each evaluation of the guest. Returns true if its stop may have ended. */
  advance(g: GuestState, now: Now): boolean {
    const deletion = this.#deletions.get(g.guest);
    if (deletion === undefined || !this.#context.here.observedOnce) return false;
    if (deletion.stage === "begun" && !isActive(g) && !this.#hasLiveOwner(g, now)) {
      this.#set({ ...deletion, stage: "done" });
      this.end(g.guest, "deletion", now);
    }
    if (this.stageOf(g.guest) === "done") forgetPromise(g);
    if (deletion.stage !== "reused") return false;
    const isRestored = g.isNew && g.observed?.state === "running";
    if (isRestored) this.end(g.guest, "succession", now);
    else if (this.#hasLiveOwner(g, now)) this.#drop(g.guest);
    return isRestored;
  }

  end(guest: GuestId, ending: GuestEnding, now: Now): void {
    const context = this.#context;
    const { rules, holds, outbox } = context;
    const [g, { stop, hold } = {}] = [context.all.get(guest), this.#deletions.get(guest)];
    if (rules.endsWith("promised name", ending)) {
      context.forgetName(guest);
      if (g !== undefined) forgetPromise(g);
    }
    if (rules.endsWith("failures", ending) && g !== undefined) forgetAttempts(g);
    // An order ends under its own serial, as a timed one does. That needs no ballot, and cannot end a later order.
    const { by = "an unconfirmed command" } = holds.stops.latest(guest, undefined, now) ?? {};
    if (rules.endsWith("stop", ending) && stop !== undefined)
      holds.stops.merge([{ guest, by, serial: stop, remainingMs: 0 }], now);
    const about = { kind: "guest", name: guest } as const;
    if (rules.endsWith("guest hold", ending) && holds.inForce(about)?.serial === hold) holds.expire(about, now);
    if (rules.endsWith("placement", ending)) {
      forgetLastRuns(context, [{ guest }]);
      forgetTerms(context, guest);
    }
    if (ending === "deletion")
      outbox.log({ level: "info", code: "GUEST_DELETED", guest, text: `${guest} is off and counts as deleted` });
  }

  /** Writes one record for all changes of a step. */
  persist(): void {
    if (!this.#hasChanged) return;
    this.#hasChanged = false;
    const { all, outbox } = this.#context;
    const former = [...this.#deletions.keys()].filter((guest) => all.get(guest)?.promise === undefined);
    for (const guest of former.slice(0, -rememberedMax)) this.#deletions.delete(guest);
    outbox.persist({ kind: "deletions", value: { version: 1, guests: [...this.#deletions.values()] } });
  }

  #hasLiveOwner({ guest, claim }: GuestState, now: Now): boolean {
    const { self, gossip } = this.#context;
    if (claim.is === "owned") return true;
    return [...gossip.store.guest(guest)].some(
      ([host, { owner }]) => host !== self && owner === host && isFresh(this.#context, host, now),
    );
  }

  #note(guest: GuestId, stage: StoredDeletion["stage"]): void {
    const { holds } = this.#context;
    const stop = holds.stops.lastSerial(guest);
    const hold = holds.inForce({ kind: "guest", name: guest })?.serial;
    this.#set({ guest, stage, ...(stop !== undefined && { stop }), ...(hold !== undefined && { hold }) });
  }

  #set(deletion: StoredDeletion): void {
    this.#drop(deletion.guest);
    this.#deletions.set(deletion.guest, deletion);
  }

  #drop(guest: GuestId): void {
    this.#deletions.delete(guest);
    this.#hasChanged = true;
  }
}

function forgetAttempts(g: GuestState): void {
  forgetRuns(g.runs);
  forgetStarts(g);
  endAvoidance(g);
  endClaimRequest(g);
  noteMovability(g, true);
}

/** With the former guest's last promise, the dead-man would stop an unmanaged domain of that name. */
function forgetPromise(g: GuestState): void {
  if (g.promise !== undefined || g.claim.is === "owned" || isActive(g)) return;
  retainPromise(g, undefined);
  forgetFeedEntry(g);
}
