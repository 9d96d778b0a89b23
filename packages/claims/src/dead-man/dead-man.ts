/**
 * The dead-man: stops this host's guests when the lease deadline passes (protocol, step 4).
 *
 * It does not depend on the agent. The agent advances the deadline with every renewal; if the agent is stopped, killed,
 * busy or partitioned, the deadline passes. Every protected guest is then suspended (+0). If the suspend does not
 * return, requests are hung at the storage, and the guest's connections are destroyed (+0.25 s). A suspended guest
 * releases its disks. A guest that has not completed these steps is frozen, or else killed (+K1). Writes that it
 * has left in the kernel are held back (protocol, step 28). The watchdog device resets the host unless the dead-man
 * gives its verdict that nothing can execute or write (step 27). The dead-man relies only on its own observations.
 */

import type {
  CallOutcome,
  DeadManAction,
  DeadManCall,
  DeadManEvent,
  DeadManObservation,
  DeadManReady,
  FrozenGuest,
  FrozenState,
} from "../base/dead-man-types.ts";
import type { StopVerdict } from "../base/guard.ts";
import type { HoldbackState } from "../base/holdback-types.ts";
import type { DeadManFeed, FeedGuest, LogEvent } from "../base/ready.ts";
import { holderRemainingMs, type Now } from "../base/time.ts";
import type { GuestId, ProcessIdentity } from "../base/types.ts";
import type { Rules } from "../rules/rules.ts";
import { permitOf } from "./feed-permit.ts";
import { type Frozen, frozenStep } from "./frozen-guest.ts";
import { Holdback } from "./holdback.ts";
import { forgetStop, lateMs, mustGoDown, newlyWatched, nextStep, severMs, type Watched } from "./watched-guest.ts";

/** The times used until the agent first writes the dead-man's file: those of the default profile. */
const bootTimes = { killMs: 500, stopMs: 1_000, pollMs: 100 };
/** Observation interval once all guests are confirmed stopped, to detect a manual resume. */
const idleObserveMs = 500;
/** An undone resume is reported for this long after the lease is back. No new pause counts as manual that early. */
const undoneResumeMs = 4_000;

export class DeadMan {
  readonly #rules: Rules;
  #bootId = "";
  #feed: DeadManFeed | undefined;
  #bootGuests: readonly GuestId[] = [];
  #startedMs = 0;
  #watched = new Map<GuestId, Watched>();
  readonly #frozen = new Map<GuestId, Frozen>();
  readonly #holdback: Holdback;
  #undoneResumes: readonly GuestId[] = [];
  #expired = false;
  #expiredMs = 0;
  #verdict: StopVerdict | undefined;
  #unstopped = 0;
  #isOverdue = false;
  /** Since when (boot time) a job's tool has survived its kill. */
  #toolsLeftMs: number | undefined;
  #nextWakeMs = 0;
  #nextObserveMs = 0;
  /** When the observation in progress was requested (boot time). */
  #observeStartedMs: number | undefined;
  #actions: DeadManAction[] = [];
  #logEvents: LogEvent[] = [];

  constructor(deps: { readonly rules: Rules }) {
    this.#rules = deps.rules;
    this.#holdback = new Holdback({
      rules: deps.rules,
      act: (action) => this.#actions.push(action),
      log: (event) => this.#logEvents.push(event),
    });
  }

  step(event: DeadManEvent, now: Now): void {
    switch (event.kind) {
      case "start":
        this.#bootId = event.bootId;
        this.#bootGuests = event.guests;
        this.#startedMs = now.bootMs;
        this.#acceptFeed(event.feed);
        for (const frozen of event.frozen ?? []) this.#trackFrozen(frozen, now);
        if (event.holdback !== undefined) this.#holdback.restore(event.holdback);
        this.#poll(now);
        return;
      case "poll":
        this.#acceptFeed(event.feed);
        this.#poll(now);
        return;
      case "observed":
        this.#onObserved(event.guests);
        return;
      case "tools-killed":
        this.#toolsLeftMs = event.isAnyLeft ? (this.#toolsLeftMs ?? now.bootMs) : undefined;
        if (event.isAnyLeft && this.#verdict !== undefined) this.#reviewVerdict(now);
        return;
      case "freezing":
        if (!this.#holdback.onFreezing(event.guest, event.process)) this.#onFreezing(event.guest, event.process, now);
        return;
      case "inspected":
        this.#holdback.onInspected(event.guest, event.state);
        this.#onInspected(event.guest, event.state, now);
        return;
      case "paths-blocked":
      case "paths-unblocked":
      case "unlisted-found":
        this.#holdback.step(event);
        return;
      case "act-done":
        this.#onCallReturned(event.act, event.outcome, now);
        return;
    }
  }

  get frozen(): readonly FrozenGuest[] {
    return [...this.#frozen.values()].map(({ guest, process, drained, surrendered }) => ({
      guest,
      process,
      drained,
      ...(surrendered && { surrendered }),
    }));
  }

  get holdback(): HoldbackState | undefined {
    return this.#holdback.state;
  }

  /** The guests that were meant to stay paused, but were found running without a lease and suspended again. */
  get undoneResumes(): readonly GuestId[] {
    return this.#undoneResumes;
  }

  takeReady(): DeadManReady {
    const ready = {
      act: this.#actions,
      verdict: this.#verdict,
      notes: this.#logEvents,
      nextWakeMs: this.#nextWakeMs,
    };
    this.#actions = [];
    this.#logEvents = [];
    return ready;
  }

  /** An unreadable file leaves the previous content in force. A file from another boot is ignored. */
  #acceptFeed(feed: DeadManFeed | undefined): void {
    if (this.#rules.feedCounts(feed, this.#bootId)) this.#feed = feed;
  }

  #poll(now: Now): void {
    const pollMs = this.#feed?.pollMs ?? bootTimes.pollMs;
    this.#nextWakeMs = now.bootMs + pollMs;
    const expired = this.#hasExpired(now);
    if (expired !== this.#expired) this.#setExpired(expired);
    // A whole lease can pass between two polls of a stalled dead-man, and the agent may have resumed guests under it.
    else if (expired && this.#feed !== undefined && permitOf(this.#feed).leaseEndMs > this.#expiredMs)
      this.#watched.clear();
    if (expired) this.#expiredMs = now.bootMs;
    else if (now.bootMs - this.#expiredMs > undoneResumeMs) this.#undoneResumes = [];
    for (const { guest, process, nextInspectionMs } of this.#frozen.values())
      if (now.bootMs >= nextInspectionMs) this.#actions.push({ kind: "inspect", guest, process });
    if (this.#rules.jobs.killsTools(expired)) this.#actions.push({ kind: "kill-tools" });
    if (!expired) {
      this.#pollHoldback(now);
      this.#verdict = undefined;
      this.#isOverdue = false;
      for (const { guest, surrender } of this.#listed())
        if (surrender && !this.#frozen.has(guest)) this.#actions.push({ kind: "freeze", guest });
      return;
    }
    this.#watch(now);
    this.#enforce(now);
  }

  #pollHoldback(now: Now): void {
    if (this.#feed !== undefined) this.#holdback.poll(this.#feed, !this.#expired, now.bootMs);
  }

  #hasExpired(now: Now): boolean {
    return this.#feed === undefined || this.#rules.holderPassed(this.#feed.deadline, now);
  }

  #setExpired(expired: boolean): void {
    this.#expired = expired;
    this.#watched.clear();
    this.#toolsLeftMs = undefined;
    this.#nextObserveMs = 0;
    for (const frozen of this.#frozen.values()) frozen.nextInspectionMs = 0;
    this.#log(
      expired ? "warning" : "info",
      expired ? "DEADLINE_PASSED" : "DEADLINE_AHEAD",
      expired ? `lease expired: stopping ${this.#listed().length} protected guests` : "the lease is valid",
    );
  }

  #listed(): readonly FeedGuest[] {
    return this.#feed?.guests ?? this.#bootGuests.map(asFeedGuest);
  }

  #watch(now: Now): void {
    const before = this.#watched;
    this.#watched = new Map();
    for (const guest of this.#listed()) {
      const known = before.get(guest.guest) ?? newlyWatched(guest, this.#sinceMs(before.size === 0, now));
      // The dead-man's last observation overrides the file, because an operator may have started another process.
      const process = known.process ?? guest.process;
      // A restarted dead-man must repeat the suspend before it knows that a guest is stopped, and needs time for that.
      const unstoppedMs = Math.max(known.unstoppedMs, this.#startedMs);
      this.#watched.set(guest.guest, { ...known, guest, process, unstoppedMs });
    }
  }

  /** K1 and K count from the deadline, or from the time of listing for a guest that is listed after it. */
  #sinceMs(first: boolean, now: Now): number {
    if (this.#feed === undefined) return this.#startedMs;
    if (!first || this.#feed.deadline.bootMs === 0) return now.bootMs;
    return now.bootMs + Math.min(0, holderRemainingMs(this.#feed.deadline, now));
  }

  #enforce(now: Now): void {
    const { killMs, stopMs } = this.#feed ?? bootTimes;
    let unstopped = 0;
    let pastStop = false;
    for (const watched of this.#watched.values()) {
      if (this.#enforceOne(watched, now)) continue;
      unstopped += 1;
      const late = lateMs(watched, this.#rules, now.bootMs);
      pastStop ||= late >= stopMs;
      // Wake exactly when the next step is due, not at the following poll.
      const next = [severMs, killMs, stopMs].find((ms) => ms > late) ?? Number.POSITIVE_INFINITY;
      this.#nextWakeMs = Math.min(this.#nextWakeMs, now.bootMs + next - late);
    }
    const isToolStuck = now.bootMs - (this.#toolsLeftMs ?? now.bootMs) >= stopMs;
    const stuck = pastStop ? `${unstopped} guests` : "the tools of a job";
    if ((pastStop || isToolStuck) && !this.#isOverdue)
      this.#log("alarm", "WATCHDOG_STOPPED", `${stuck} cannot be stopped; the host must reset`);
    this.#isOverdue = pastStop || isToolStuck;
    for (const { guest, hasOrphanedWrites, storagePaths } of this.#watched.values())
      if (hasOrphanedWrites) {
        const isFrozen = this.#frozen.get(guest.guest)?.isConfirmed === true;
        this.#holdback.add(guest, isFrozen, storagePaths, this.#feed?.inc);
      }
    this.#pollHoldback(now);
    this.#unstopped = unstopped + Number(!this.#holdback.allowsVerdict(now.bootMs));
    this.#reviewVerdict(now);
    if (unstopped > 0 || now.bootMs >= this.#nextObserveMs) this.#requestObservation(now);
  }

  #reviewVerdict(now: Now): void {
    const isGiven = this.#rules.guard.givesVerdict(this.#unstopped + (this.#toolsLeftMs === undefined ? 0 : 1));
    this.#verdict = isGiven ? { coversMs: now.bootMs, untilMs: this.#holdback.untilMs } : undefined;
  }

  /** Issues the next action for one guest. @returns whether the guest is stopped */
  #enforceOne(watched: Watched, now: Now): boolean {
    const frozen = this.#frozen.get(watched.guest.guest);
    if (frozen !== undefined) return this.#isStoppedFrozen(watched, frozen, now);
    const step = nextStep(watched, this.#rules, now.bootMs, this.#feed ?? bootTimes);
    if (step.kind === "clean" || (step.kind === "writes-on" && this.#isHeldBack(watched, now))) {
      watched.unstoppedMs = now.bootMs;
      watched.suspendAsked = false;
      return true;
    }
    if (step.kind === "freeze") this.#actions.push({ kind: "freeze", guest: watched.guest.guest });
    if (step.kind === "kill") this.#kill(watched, step.why);
    if (step.kind === "stop" || (step.kind === "held" && now.bootMs >= this.#nextObserveMs)) this.#call(watched);
    if (step.kind === "stop" && step.sever) this.#sever(watched.guest.guest);
    return step.kind === "held";
  }

  /** Like a kill, a freeze does not cancel requests that are already in the kernel. */
  #isStoppedFrozen(watched: Watched, { isConfirmed, drained }: Frozen, now: Now): boolean {
    watched.hasOrphanedWrites = !this.#rules.endsWithProcess(watched.kernelStorage, drained);
    // A restarted dead-man learns only from an observation what storage the guest uses.
    if (!isConfirmed || (watched.state === undefined && !drained)) return false;
    if (watched.hasOrphanedWrites && !this.#isHeldBack(watched, now)) return false;
    watched.unstoppedMs = now.bootMs;
    return true;
  }

  #isHeldBack({ guest }: Watched, now: Now): boolean {
    return this.#holdback.isHeldBack(guest.guest, now.bootMs);
  }

  #onFreezing(guest: GuestId, process: ProcessIdentity | undefined, now: Now): void {
    const watched = this.#watched.get(guest);
    if (watched === undefined) {
      if (process !== undefined && !this.#frozen.has(guest)) this.#trackFrozen({ guest, process, drained: false }, now);
      return;
    }
    watched.freezeTried = true;
    if (process === undefined) {
      this.#enforceOne(watched, now);
      return;
    }
    const drained = this.#rules.isDrained(watched.drainedMs !== undefined, watched.state);
    this.#trackFrozen({ guest, process, drained }, now);
    this.#sever(guest);
  }

  /**
   * The freeze gets half of the time between K1 and K; the rest is reserved for a kill. It gets at most half of K1,
   * because on a host that wakes without its lease, the guest must stop within K1.
   */
  #trackFrozen(frozen: FrozenGuest, now: Now): void {
    const { killMs, stopMs, pollMs } = this.#feed ?? bootTimes;
    const confirmByMs = now.bootMs + Math.min(stopMs - killMs, killMs) / 2 - pollMs;
    const waitedMs = now.bootMs;
    this.#frozen.set(frozen.guest, { ...frozen, isConfirmed: false, confirmByMs, nextInspectionMs: 0, waitedMs });
  }

  #onInspected(guest: GuestId, seen: FrozenState, now: Now): void {
    const frozen = this.#frozen.get(guest);
    if (frozen === undefined) return;
    const state = this.#rules.frozenState(seen);
    const watched = this.#watched.get(guest);
    const listed = this.#feed?.guests.find((each) => each.guest === guest);
    const leased = !this.#hasExpired(now);
    if (state.kind === "frozen" && leased && listed?.surrender) this.#surrender(frozen);
    const step = frozenStep(frozen, state, this.#rules, {
      nowMs: now.bootMs,
      leased,
      listed,
      mustGoDown: watched !== undefined && mustGoDown(watched.guest, now.bootMs - watched.sinceMs),
      isBlocked: this.#holdback.has(guest),
    });
    if (step.kind === "stay") {
      if (state.kind === "frozen") this.#staysFrozen(frozen, state.storage, now);
      return;
    }
    if (step.kind === "freeze-again") {
      this.#actions.push({ kind: "freeze", guest });
      return;
    }
    if (step.kind === "kill" && frozen.surrendered) {
      this.#killFrozen(frozen, step.why);
      frozen.wasKilled = true;
      frozen.nextInspectionMs = now.bootMs + idleObserveMs;
      return;
    }
    this.#frozen.delete(guest);
    if (step.kind === "thaw") this.#thaw(frozen);
    if (step.kind === "kill") this.#killFrozen(frozen, step.why);
    if (watched === undefined) return;
    watched.freezeTried = step.kind === "kill";
    watched.isKillLogged ||= step.kind === "kill";
    if (state.kind === "executing") forgetStop(watched);
    if (state.kind === "gone") watched.state = "off";
  }

  #staysFrozen(frozen: Frozen, storage: Extract<FrozenState, { kind: "frozen" }>["storage"], now: Now): void {
    const { guest } = frozen;
    if (storage === "waits") frozen.waitedMs = now.bootMs;
    if (storage !== "unknown") frozen.nextInspectionMs = now.bootMs + idleObserveMs;
    if (frozen.isConfirmed) return;
    frozen.isConfirmed = true;
    // Sever again, because the process could reconnect until it was frozen.
    this.#sever(guest);
    this.#log("warning", "FROZEN", `${guest}: not paused in time: frozen, and its connections to storage cut`, guest);
  }

  #surrender(frozen: Frozen): void {
    if (frozen.surrendered) return;
    const { guest } = frozen;
    frozen.surrendered = true;
    frozen.isConfirmed = true;
    this.#sever(guest);
    this.#log(
      "warning",
      "FROZEN",
      `${guest}: its storage is lost: frozen permanently, and its storage connections cut`,
      guest,
    );
  }

  #thaw({ guest, process }: Frozen): void {
    this.#actions.push({ kind: "thaw", guest, process });
    this.#log("info", "THAWED", `${guest}: thawed, because this host has the claim and a lease`, guest);
  }

  #killFrozen({ guest, process, wasKilled }: Frozen, why: string): void {
    this.#sever(guest);
    this.#actions.push({ kind: "kill", guest, process });
    if (!wasKilled) this.#log("alarm", "KILLED", `${guest}: ${why}: killed`, guest);
  }

  #call(watched: Watched): void {
    if (watched.call !== undefined) return;
    const kind = watched.drainedMs === undefined || watched.hasReleasedDisks ? "suspend" : "let-go";
    const call = { kind, guest: watched.guest.guest } as const;
    watched.call = call;
    watched.suspendAsked = true;
    this.#actions.push(call);
  }

  #onCallReturned(call: DeadManCall, outcome: CallOutcome, now: Now): void {
    const watched = this.#watched.get(call.guest);
    if (watched?.call !== call) return;
    watched.call = undefined;
    if (call.kind === "let-go") this.#onDisksReleased(watched, outcome);
    else if (outcome === "done") {
      watched.drainedMs = now.bootMs;
      if (!watched.hasReleasedDisks) this.#enforceOne(watched, now);
    }
  }

  #onDisksReleased(watched: Watched, outcome: CallOutcome): void {
    const { guest, onIsolated } = watched.guest;
    const holds = outcome === "failed";
    if (!holds) this.#log("info", "DISK_LET_GO", `${guest}: paused, and its disks are released for failover`, guest);
    else if (!watched.isHeldLogged && onIsolated.kind === "hold")
      this.#log(
        "warning",
        "DISK_HELD",
        `${guest}: paused, but it still holds its disks: it cannot start on another host`,
        guest,
      );
    watched.hasReleasedDisks = !holds;
    watched.isHeldLogged = holds;
  }

  #kill(watched: Watched, why: string): void {
    const { guest } = watched.guest;
    const drained = this.#rules.isDrained(watched.drainedMs !== undefined, watched.state);
    // Sever before the kill, while the connections can still be attributed to the process.
    if (!drained) this.#sever(guest);
    this.#actions.push(
      watched.process === undefined ? { kind: "kill", guest } : { kind: "kill", guest, process: watched.process },
    );
    watched.hasOrphanedWrites = !this.#rules.endsWithProcess(watched.kernelStorage, drained);
    if (!watched.isKillLogged) this.#log("alarm", "KILLED", `${guest}: ${why}: killed`, guest);
    watched.isKillLogged = true;
  }

  #sever(guest: GuestId): void {
    if (this.#rules.seversConnections()) this.#actions.push({ kind: "sever", guest });
  }

  #requestObservation(now: Now): void {
    this.#observeStartedMs ??= now.bootMs;
    this.#actions.push({ kind: "observe" });
    this.#nextObserveMs = now.bootMs + idleObserveMs;
  }

  #onObserved(observed: readonly DeadManObservation[]): void {
    const seen = new Map(observed.map((o) => [o.guest, o]));
    const sinceMs = this.#observeStartedMs ?? 0;
    this.#observeStartedMs = undefined;
    for (const watched of this.#watched.values()) {
      const o = seen.get(watched.guest.guest);
      // The guest was listed after this observation began, so the observation did not cover it.
      if (o === undefined && watched.sinceMs > sinceMs) continue;
      if (o?.process !== undefined && o.process.startTicks !== watched.process?.startTicks) forgetStop(watched);
      if (o?.process !== undefined) watched.process = o.process;
      watched.kernelStorage = o?.kernelStorage ?? watched.kernelStorage;
      if (o?.kernelStorage === true) watched.storagePaths = o.storagePaths;
      if (o?.state === "running" && watched.guest.staysPaused === true && !this.#undoneResumes.includes(o.guest))
        this.#undoneResumes = [...this.#undoneResumes, o.guest];
      // An observation that began before the suspend returned may show the earlier state.
      if (o?.state === "running" && watched.drainedMs !== undefined && watched.drainedMs >= sinceMs) continue;
      watched.state = o?.state ?? "off";
      if (watched.state === "running" || watched.state === "off") forgetStop(watched);
    }
  }

  #log(level: LogEvent["level"], code: string, text: string, guest?: GuestId): void {
    this.#logEvents.push(guest === undefined ? { level, code, text } : { level, code, text, guest });
  }
}

function asFeedGuest(guest: GuestId): FeedGuest {
  return { guest, uuid: "", resumeInFlight: false, onIsolated: { kind: "pause" } };
}
