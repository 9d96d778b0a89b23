/**
 * Holds back the writes that frozen guests have left in the kernel's storage clients (protocol, step 28).
 * Their paths stay blocked until the same incarnation has a lease again, or else until the host reboots.
 */

import type { DeadManAction, FrozenState } from "../base/dead-man-types.ts";
import type {
  BlockOutcome,
  HeldGuest,
  HoldbackEvent,
  HoldbackState,
  StoragePath,
  UnlistedGuest,
} from "../base/holdback-types.ts";
import type { DeadManFeed, FeedGuest, LogEvent } from "../base/ready.ts";
import type { GuestId, ProcessIdentity } from "../base/types.ts";
import type { Rules } from "../rules/rules.ts";

/** A verdict that rests on a block lasts this many polls, so that the feeder does not miss it. */
const verdictPolls = 5;
/** How often unlisted guests are searched for, and frozen ones are inspected. */
const surveyMs = 500;

export interface HoldbackDependencies {
  readonly rules: Rules;
  readonly act: (action: DeadManAction) => void;
  readonly log: (level: LogEvent["level"], code: string, text: string, guest?: GuestId) => void;
}

export class Holdback {
  readonly #deps: HoldbackDependencies;
  #inc = 0;
  #isFenced = false;
  readonly #guests = new Map<GuestId, HeldGuest>();
  readonly #bystanders = new Map<GuestId, ProcessIdentity>();
  /** The result of the last search; undefined before the first. */
  #unlisted: readonly UnlistedGuest[] | undefined;
  /** Unlisted guests that a `freeze` was just issued for. */
  readonly #freezing = new Set<GuestId>();
  /** The check or removal in progress. Only one runs at a time, so that they take effect in order. */
  #call: { readonly guests: readonly HeldGuest[]; readonly untilMs: number } | undefined;
  /** A check counts for K from its start, so that a slow one does not withdraw the verdict. */
  #checkUntilMs = 0;
  #verdictUntilMs = 0;
  #isSearching = false;
  #nextSurveyMs = 0;
  #problem: string | undefined;
  #isResetLogged = false;

  constructor(deps: HoldbackDependencies) {
    this.#deps = deps;
  }

  /** Undefined while nothing is held back or frozen. */
  get state(): HoldbackState | undefined {
    if (this.#guests.size === 0 && this.#bystanders.size === 0) return undefined;
    return {
      inc: this.#inc,
      guests: [...this.#guests.values()],
      bystanders: [...this.#bystanders].map(([guest, process]) => ({ guest, process })),
      working: this.#working(),
      isFenced: this.#isFenced,
    };
  }

  /** The time (boot time) until which the verdict of the last poll may last. */
  get untilMs(): number {
    return this.#guests.size === 0 ? Number.POSITIVE_INFINITY : this.#verdictUntilMs;
  }

  /** Continues from the state of an earlier dead-man of this boot. No guest counts before the next check. */
  restore({ inc, guests, bystanders, isFenced }: HoldbackState): void {
    this.#inc = inc;
    this.#isFenced = isFenced;
    for (const held of guests) this.#guests.set(held.guest, held);
    for (const { guest, process } of bystanders) this.#bystanders.set(guest, process);
  }

  has(guest: GuestId): boolean {
    return this.#guests.has(guest);
  }

  /**
   * Notes a guest whose writes outlive its process.
   * @param paths undefined if a write can take a route that cannot be blocked
   */
  add(
    { guest, owned }: FeedGuest,
    isFrozen: boolean,
    paths: readonly StoragePath[] | undefined,
    inc: number | undefined,
  ): void {
    const { lateWrites } = this.#deps.rules;
    const known = this.#guests.get(guest);
    if (known === undefined) {
      if (paths === undefined || inc === undefined || !lateWrites.holdsBack(owned === true, isFrozen)) return;
      if (this.#guests.size === 0) this.#inc = inc;
      this.#guests.set(guest, { guest, paths, state: "pending" });
      return;
    }
    if (paths === undefined) {
      this.#leak(known, "its storage has a path that cannot be blocked");
      return;
    }
    const added = paths.filter((path) => !known.paths.some((each) => isSame(each, path)));
    if (added.length === 0) return;
    const grown = { ...known, paths: [...known.paths, ...added] };
    this.#guests.set(guest, grown);
    if (lateWrites.hasLeaked(known.state === "held", true)) this.#leak(grown, `${listPaths(added)} is a new path`);
  }

  isHeldBack(guest: GuestId, nowMs: number): boolean {
    const held = this.#guests.get(guest);
    if (held === undefined) return false;
    return this.#deps.rules.lateWrites.isHeldBack(held.state === "held", this.#checkUntilMs, nowMs);
  }

  /** Whether the host may go without a reset, as far as these writes are concerned. Listed or not, each guest counts. */
  allowsVerdict(nowMs: number): boolean {
    return !this.#mustReset() && [...this.#guests.keys()].every((guest) => this.isHeldBack(guest, nowMs));
  }

  poll(feed: DeadManFeed, isLeased: boolean, nowMs: number): void {
    if (this.#guests.size > 0) {
      this.#isFenced ||= feed.isFenced === true || feed.inc !== this.#inc;
      if (this.#deps.rules.lateWrites.mayRelease(isLeased, this.#isFenced)) this.#unblock();
      else this.#block(nowMs + feed.stopMs);
      this.#verdictUntilMs = nowMs + verdictPolls * feed.pollMs;
    }
    if (this.#bystanders.size > 0 || this.#guests.size > 0) this.#survey(feed, isLeased, nowMs);
    if (this.#mustReset() && !this.#isResetLogged)
      this.#deps.log("alarm", "WATCHDOG_STOPPED", "this host was fenced with writes held back; the host must reset");
    this.#isResetLogged = this.#mustReset();
  }

  step(event: HoldbackEvent): void {
    if (event.kind === "paths-blocked") this.#onBlocked(event.outcome);
    else if (event.kind === "paths-unblocked") this.#onUnblocked(event.problem);
    else {
      this.#isSearching = false;
      if (this.#guests.size > 0) this.#unlisted = event.guests;
    }
  }

  /** @returns whether the freeze was that of an unlisted guest */
  onFreezing(guest: GuestId, process: ProcessIdentity | undefined): boolean {
    if (!this.#freezing.delete(guest)) return false;
    if (process === undefined) return true;
    this.#bystanders.set(guest, process);
    this.#deps.log("warning", "FROZEN", `${guest}: frozen, because the paths to its storage are blocked`, guest);
    return true;
  }

  /** An unlisted guest needs no lease, and continues as soon as its storage responds. */
  onInspected(guest: GuestId, state: FrozenState): void {
    if (!this.#bystanders.has(guest)) return;
    if (state.kind === "gone") this.#bystanders.delete(guest);
    else if (this.#guests.size === 0 && (state.kind === "executing" || isReady(state))) this.#thaw(guest);
  }

  #block(untilMs: number): void {
    if (this.#call !== undefined) return;
    const guests = [...this.#guests.values()];
    this.#call = { guests, untilMs };
    const isNew = guests.some(({ state }) => state === "pending");
    this.#deps.act({ kind: "block-paths", paths: this.#paths(), isNew });
  }

  #onBlocked({ missing, problem }: BlockOutcome): void {
    const { guests = [], untilMs = 0 } = this.#call ?? {};
    this.#call = undefined;
    this.#report(problem && `writes cannot be held back: ${problem}`);
    if (problem === undefined) this.#checkUntilMs = untilMs;
    for (const checked of guests) {
      const held = this.#guests.get(checked.guest);
      if (held === undefined) continue;
      const open = checked.paths.filter((path) => missing.some((each) => isSame(each, path)));
      if (this.#deps.rules.lateWrites.hasLeaked(held.state === "held", open.length > 0))
        this.#leak(held, `the block of ${listPaths(open)} was removed`);
      // An entry that has changed since the check began has paths that the check did not cover.
      else if (problem === undefined && held === checked && held.state === "pending") this.#confirm(held);
    }
  }

  #confirm(held: HeldGuest): void {
    const { guest, paths } = held;
    this.#guests.set(guest, { ...held, state: "held" });
    const text = `${guest}: its writes in flight are held back by blocking ${listPaths(paths)}`;
    this.#deps.log("warning", "WRITES_HELD_BACK", text, guest);
  }

  #leak(held: HeldGuest, why: string): void {
    const { guest } = held;
    if (held.state === "leaked") return;
    this.#guests.set(guest, { ...held, state: "leaked" });
    this.#deps.log("alarm", "HOLDBACK_FAILED", `${guest}: a late write may have been sent, because ${why}`, guest);
  }

  /** The guests become pending first, because the lease may end again before the removal is complete. */
  #unblock(): void {
    if (this.#call !== undefined) return;
    for (const held of this.#guests.values()) this.#guests.set(held.guest, { ...held, state: "pending" });
    this.#call = { guests: [...this.#guests.values()], untilMs: 0 };
    this.#deps.act({ kind: "unblock-paths", paths: this.#paths() });
  }

  #onUnblocked(problem: string | undefined): void {
    const { guests = [] } = this.#call ?? {};
    this.#call = undefined;
    this.#report(problem && `the paths to the storage cannot be unblocked: ${problem}`);
    if (problem !== undefined) return;
    for (const { guest } of guests) this.#guests.delete(guest);
    this.#unlisted = undefined;
    this.#isFenced = false;
    this.#nextSurveyMs = 0;
    this.#deps.log("info", "WRITES_RELEASED", "the paths to the storage are open again, because the lease is back");
  }

  #report(problem: string | undefined): void {
    if (problem !== undefined && problem !== this.#problem) this.#deps.log("alarm", "HOLDBACK_FAILED", problem);
    this.#problem = problem;
  }

  #survey(feed: DeadManFeed, isLeased: boolean, nowMs: number): void {
    const { act, rules } = this.#deps;
    const isListed = (guest: GuestId) => feed.guests.some((each) => each.guest === guest);
    // A guest that has joined the list is stopped like any other, which requires that nothing else has frozen it.
    if (isLeased) for (const guest of this.#bystanders.keys()) if (isListed(guest)) this.#thaw(guest);
    const isDue = nowMs >= this.#nextSurveyMs;
    if (isDue) this.#nextSurveyMs = nowMs + surveyMs;
    if (isDue) for (const [guest, process] of this.#bystanders) act({ kind: "inspect", guest, process });
    if (this.#guests.size === 0 || !isDue) return;
    for (const unlisted of this.#unlisted ?? []) {
      const { guest } = unlisted;
      if (this.#bystanders.has(guest) || isListed(guest)) continue;
      if (!rules.lateWrites.freezesBystander(this.#usesBlockedPath(unlisted))) continue;
      this.#freezing.add(guest);
      act({ kind: "freeze", guest });
    }
    if (this.#isSearching) return;
    this.#isSearching = true;
    act({ kind: "find-unlisted" });
  }

  #thaw(guest: GuestId): void {
    const process = this.#bystanders.get(guest);
    if (process === undefined) return;
    this.#bystanders.delete(guest);
    this.#deps.act({ kind: "thaw", guest, process });
    this.#deps.log("info", "THAWED", `${guest}: thawed, because the paths to its storage are open`, guest);
  }

  #mustReset(): boolean {
    if (!this.#isFenced || this.#unlisted === undefined) return false;
    return this.#deps.rules.lateWrites.resetsAfterFence(this.#working().length);
  }

  #working(): readonly GuestId[] {
    return (this.#unlisted ?? []).filter((each) => !this.#usesBlockedPath(each)).map(({ guest }) => guest);
  }

  #usesBlockedPath({ paths }: UnlistedGuest): boolean {
    const blocked = this.#paths();
    return paths.some(({ address, port }) => blocked.some((each) => each.address === address && each.port === port));
  }

  #paths(): readonly StoragePath[] {
    const all = [...this.#guests.values()].flatMap(({ paths }) => paths);
    return [...new Map(all.map((path) => [`${path.address} ${path.port} ${path.isBound}`, path])).values()];
  }
}

function isReady({ storage, isOffline }: Extract<FrozenState, { kind: "frozen" }>): boolean {
  return storage === "responds" && isOffline !== true;
}

function isSame(one: StoragePath, other: StoragePath): boolean {
  return one.address === other.address && one.port === other.port && one.isBound === other.isBound;
}

export function listPaths(paths: readonly StoragePath[]): string {
  return [...new Set(paths.map(({ address, port }) => `${address} port ${port}`))].join(", ") || "no path";
}
