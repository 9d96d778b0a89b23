/**
 * Claims, releases and repairs registers: Paxos at a majority of voters, with a fence between the two phases.
 *
 * This takes two round trips instead of three. If a majority already reports the owner as expired, FENCE is sent
 * together with PREPARE, because a fence is permanent and only has to precede the ACCEPT. Many guests share one ballot
 * and one message: proposals that arrive during a ballot wait for the next one. `guests/` decides *whether* a guest
 * should be claimed.
 */
import { ballotAbove } from "../base/ballot.ts";
import type { Now } from "../base/time.ts";
import type { Ballot, GuestId, HostId } from "../base/types.ts";
import type { AcceptReply, FenceReply, PrepareReply } from "../formats/messages.ts";
import type { RegisterValue } from "../formats/registers.ts";
import { write } from "./accept-phase.ts";
import { Attempt, attemptKey } from "./attempt.ts";
import { BallotTime, resendMinMs } from "./ballot-time.ts";
import type { Claiming } from "./claiming.ts";
import type { ClaimantDependencies } from "./dependencies.ts";
import { Fences } from "./fences.ts";
import { LateAccepts } from "./late-accepts.ts";
import { onAcceptReply } from "./on-accept-reply.ts";
import { onFenceStatus } from "./on-fence-reply.ts";
import { onPrepareReply } from "./on-prepare-reply.ts";
import { diskRequestOf, type Ended, type Intent, type Outcome, type Proposal, type SideIntent } from "./proposal.ts";
import { isRequested, type ResourceId, resourceText } from "./resource-claims.ts";
import { TakenDisks } from "./taken-disks.ts";

export class Claimant implements Claiming {
  readonly deps: ClaimantDependencies;
  readonly fences: Fences;
  readonly time: BallotTime;
  /** Since this agent run began: the ballots, and how often one was resent or ran out of time. */
  readonly counts = { begun: 0, resent: 0, expired: 0 };
  readonly lateAccepts = new LateAccepts();
  readonly takenDisks = new TakenDisks();
  readonly attempts = new Map<string, Attempt>();
  readonly #attemptByRegister = new Map<GuestId, Attempt | undefined>();
  readonly #failures = new Map<GuestId, number>();
  readonly #conflicts = new Map<GuestId, string>();
  #waiting: QueuedProposal[] = [];
  #outcomes: Outcome[] = [];
  #highestSeen = 0;
  #runs = 0;
  #nextResendMs = Number.POSITIVE_INFINITY;

  constructor(deps: ClaimantDependencies) {
    this.deps = deps;
    this.fences = new Fences(deps);
    this.time = new BallotTime(deps.membership, () => this.attempts.keys());
  }

  /** When the next {@link tick} is due (boot time). */
  get nextResendMs(): number {
    return this.attempts.size === 0 ? this.#nextResendMs : Math.min(this.#nextResendMs, this.fences.nextAskMs);
  }

  isProposing(guest: GuestId): boolean {
    return this.#attemptByRegister.has(guest);
  }

  /** `owner` is the presumed owner, whose FENCE can then be sent with the PREPARE. */
  propose(guest: GuestId, intent: Intent, owner?: Owner): void {
    if (this.isProposing(guest)) return;
    this.#attemptByRegister.set(guest, undefined);
    this.#waiting.push({ guest, intent, owner });
  }

  /** Abandons the guest's proposal. Later replies are ignored. */
  abandon(guest: GuestId): void {
    this.#waiting = this.#waiting.filter((w) => w.guest !== guest);
    const attempt = this.#attemptByRegister.get(guest);
    if (attempt !== undefined) this.#remove(attempt, guest);
    this.#attemptByRegister.delete(guest);
    this.#failures.delete(guest);
    this.forgetConflict(guest);
  }

  forgetConflict(guest: GuestId): void {
    this.takenDisks.forget(guest);
    this.#conflicts.delete(guest);
  }

  /** Abandons the guest's proposal if it is an operator's stop or start. */
  abandonStop(guest: GuestId): void {
    const open = this.#attemptByRegister.get(guest)?.proposals.get(guest);
    if ((open ?? this.#waiting.find((w) => w.guest === guest))?.intent.kind === "stop") this.abandon(guest);
  }

  /** Fences the host regardless of its lease. Resent until a majority acknowledges the request or it times out. */
  confirmDead(host: HostId, inc: number, now: Now, operator: string): void {
    this.fences.ask(host, inc, now, operator);
    this.#nextResendMs = Math.min(this.#nextResendMs, now.bootMs + resendMinMs);
  }

  takeOutcomes(): readonly Outcome[] {
    const outcomes = this.#outcomes;
    this.#outcomes = [];
    return outcomes;
  }

  /** Returns a globally unique name for a new run of a guest. */
  newRunName(): string {
    this.#runs += 1;
    return `${this.deps.self}/${this.deps.holder.identity.life}/${this.#runs}`;
  }

  /** Sends the proposals that were queued or became ready during this step, in as few messages as possible. */
  flush(now: Now): void {
    const sharedFromMs = this.#waiting.length === 0 ? 0 : this.#nextBallotMs(now);
    while (this.#waiting.length > 0 && sharedFromMs <= now.bootMs) {
      const batch = this.#nextBatch(now);
      if (batch.length > 0) this.#begin(batch, now);
    }
    if (this.#waiting.length > 0) this.#nextResendMs = Math.min(this.#nextResendMs, sharedFromMs);
    for (const attempt of this.attempts.values()) {
      attempt.flush(this.deps, now);
      this.#nextResendMs = Math.min(this.#nextResendMs, attempt.overdueMs(now));
    }
  }

  /**
   * Returns when (boot time) the queued proposals get their ballot at the latest. They wait for the ballots in
   * progress, but no longer than those should take, because a lost message must not delay other guests.
   */
  #nextBallotMs(now: Now): number {
    if (this.#waiting.some(({ intent }) => isPressing(intent))) return 0;
    const forMs = this.time.sharingMs(now);
    const undecided = [...this.attempts.values()].filter((attempt) =>
      [...attempt.proposals.values()].some((each) => each.rejections.length === 0 && !this.#isChosen(attempt, each)),
    );
    return Math.max(0, ...undecided.map(({ beganMs }) => beganMs + forMs));
  }

  /** Takes as many queued proposals as fit into one message with their resource claims. */
  #nextBatch(now: Now): readonly BatchedProposal[] {
    const batch: BatchedProposal[] = [];
    const busy = new Set<ResourceId>();
    for (let size = 0; this.#waiting.length > 0; ) {
      const [next] = this.#waiting;
      if (next === undefined) break;
      const wanted = this.deps.resourcesOf(next.guest, next.intent).filter(this.deps.rules.takesMark);
      const resources = wanted.filter((resource) => !this.isProposing(resource) && !busy.has(resource));
      if (size + 1 + resources.length > Attempt.guestsMax) break;
      this.#waiting.shift();
      if (resources.length < wanted.length && next.intent.kind === "claim") {
        // Two guests on this host share a UUID or disk, so they are claimed one after the other.
        this.#attemptByRegister.delete(next.guest);
        const reason = "another guest with its UUID or disk is being claimed";
        const retryAtMs = now.bootMs + this.time.resendMs(now);
        this.#outcomes.push({ kind: "failed", retryAtMs, reason, guest: next.guest, intent: next.intent.kind });
        continue;
      }
      for (const resource of resources) busy.add(resource);
      size += 1 + resources.length;
      batch.push({ ...next, resources });
    }
    return batch;
  }

  newBallot(): Ballot {
    const { holder, self, membership, rules } = this.deps;
    const floor = rules.ballotFloor(membership.config.number);
    const ballot = ballotAbove(Math.max(floor, this.#highestSeen), self, holder.identity.life);
    this.sawBallot(ballot);
    return ballot;
  }

  #begin(batch: readonly BatchedProposal[], now: Now): void {
    const { holder, membership } = this.deps;
    const attempt = new Attempt(this.newBallot(), this.time, now);
    this.counts.begun += 1;
    for (const { guest, intent, resources } of batch) {
      attempt.addClaim(guest, intent, resources);
      for (const name of [guest, ...resources]) this.#attemptByRegister.set(name, attempt);
    }
    this.attempts.set(attempt.key, attempt);
    attempt.flush(this.deps, now);
    for (const { owner } of batch) {
      if (owner === undefined || this.fences.isFenced(owner.host, owner.inc)) continue;
      if (holder.late.fenceableFromMs(membership.voterIds, owner.host, owner.inc) <= now.bootMs)
        this.fences.ask(owner.host, owner.inc, now);
    }
  }

  onPrepareReply(reply: PrepareReply, now: Now): void {
    this.time.onAnswer(attemptKey(reply.ballot), "prepare", reply.voter, now);
    onPrepareReply(this, reply, now);
  }

  onAcceptReply(reply: AcceptReply, now: Now): void {
    this.time.onAnswer(attemptKey(reply.ballot), "accept", reply.voter, now);
    for (const { guest, value } of this.lateAccepts.take(reply, this.deps.membership.voterIds))
      if (value !== undefined) this.#outcomes.push({ kind: "settled", guest, intent: "refresh", value });
    onAcceptReply(this, reply, now);
  }

  onFenceReply(reply: FenceReply, now: Now): void {
    onFenceStatus(this, reply, this.fences.onReply(reply, now), now);
  }

  sawBallot(ballot: Ballot): void {
    this.#highestSeen = Math.max(this.#highestSeen, ballot.n);
  }

  readRegister(attempt: Attempt, guest: GuestId, intent: SideIntent): void {
    attempt.add(guest, intent);
    this.#attemptByRegister.set(guest, attempt);
  }

  endRead(attempt: Attempt, { guest }: Proposal): void {
    attempt.proposals.delete(guest);
    this.#attemptByRegister.delete(guest);
  }

  /** Why a free guest cannot be claimed: describes the other guest that holds its UUID or disk. */
  conflictOf(guest: GuestId): string | undefined {
    return this.#conflicts.get(guest);
  }

  #remove(attempt: Attempt, guest: GuestId): void {
    for (const name of attempt.remove(guest)) this.#attemptByRegister.delete(name);
    if (attempt.proposals.size === 0) this.attempts.delete(attempt.key);
  }

  /** Ends a proposal and all proposals of its group. */
  finish(attempt: Attempt, done: Proposal, outcome: Ended): void {
    const { guest, intent } = done;
    // The proposal has already ended with another member of its group.
    if (attempt.proposals.get(guest) !== done) return;
    if (intent.kind === "hold" || intent.kind === "look") {
      const leader = attempt.proposals.get(intent.leader);
      if (leader === undefined) return;
      const request = diskRequestOf(leader.intent);
      if (outcome.kind === "elsewhere" && request === undefined) this.#logConflict(leader, guest, outcome.value);
      if (outcome.kind === "elsewhere" && isRequested(guest, request)) leader.diskHolder = outcome.value;
      if (outcome.kind === "elsewhere" && leader.intent.kind === "refresh") {
        // This host still owns the guest, so the refresh continues without this resource claim.
        leader.resources = leader.resources.filter((resource) => resource !== guest);
        this.endRead(attempt, done);
        write(this, attempt, attempt.groupOf(leader));
        return;
      }
      if (outcome.kind === "elsewhere") this.takenDisks.add(leader.guest, guest, outcome.value?.heldBy);
      this.finish(attempt, leader, outcome.kind === "elsewhere" ? { ...outcome, value: undefined } : outcome);
      return;
    }
    this.#remove(attempt, guest);
    if (outcome.kind !== "failed") this.#failures.delete(guest);
    if (outcome.kind === "chosen") this.forgetConflict(guest);
    const request = outcome.kind === "chosen" ? diskRequestOf(intent) : undefined;
    const disk = request && {
      request,
      isChosen: done.resources.some((resource) => isRequested(resource, request)),
      holder: done.diskHolder,
    };
    this.#outcomes.push({ ...outcome, guest, intent: intent.kind, ...(disk && { disk }) });
  }

  /** Logs the conflict once for each holder of the resource. */
  #logConflict({ guest }: Proposal, resource: ResourceId, held: RegisterValue | undefined): void {
    const text = `${resourceText(resource)} is in use by ${held?.heldBy ?? "another guest"} on ${held?.owner ?? "another host"}`;
    if (this.#conflicts.get(guest) === text) return;
    this.#conflicts.set(guest, text);
    this.deps.outbox.log({ level: "warning", code: "IDENTITY_TAKEN", guest, text: `${guest} waits: ${text}` });
  }

  /**
   * The first retry is immediate, as the ballot was probably just outdated. Later ones back off with jitter. A rival
   * gets the time to finish its ballot, or the two would preempt each other for as long as the voters are slow.
   */
  fail(attempt: Attempt, failed: Proposal, reason: string, now: Now): void {
    const leader = "leader" in failed.intent ? attempt.proposals.get(failed.intent.leader) : failed;
    if (leader === undefined || attempt.proposals.get(failed.guest) !== failed) return;
    if (leader !== failed) {
      this.fail(attempt, leader, reason, now);
      return;
    }
    const failures = this.#failures.get(failed.guest) ?? 0;
    this.#failures.set(failed.guest, failures + 1);
    const group = attempt.groupOf(failed);
    // A ballot that is rejected after its promises was not outdated, so its rival is still at work.
    const hasRival = group.some(
      ({ rejections, phase }) => rejections.length > 0 && (failures > 0 || phase === "accepting"),
    );
    const rivalMs =
      hasRival && !isPressing(failed.intent) ? Math.min(4, Math.max(1, failures)) * this.time.rivalMs(now) : 0;
    const meanMs = Math.max(rivalMs, failures === 0 ? 0 : Math.min(2_000, 50 * 2 ** failures));
    if (meanMs > 0) attempt.jitter ??= 0.5 + this.deps.random.next();
    const pauseMs = meanMs * (attempt.jitter ?? 1);
    const found = failed.isRefused && failed.intent.kind === "refresh" ? failed.value : undefined;
    this.finish(attempt, failed, { kind: "failed", retryAtMs: now.bootMs + pauseMs, reason, ...(found && { found }) });
  }

  tick(now: Now): void {
    this.lateAccepts.expire(now);
    if (this.attempts.size > 0) this.fences.askAgain(now);
    if (now.bootMs < this.#nextResendMs) return;
    const limitMs = this.time.limitMs(now);
    const askedMs = Math.min(now.bootMs, ...[...this.attempts.values()].map((attempt) => attempt.askedMs));
    const fenceResendMs = this.time.resendMs(now, now.bootMs - askedMs);
    this.fences.resend(now, fenceResendMs);
    for (const attempt of [...this.attempts.values()]) this.#pursue(attempt, limitMs, now);
    // The next flush adds the time at which each ballot is overdue.
    const isDone = this.attempts.size === 0 && !this.fences.isConfirming;
    this.#nextResendMs = isDone ? Number.POSITIVE_INFINITY : now.bootMs + resendMinMs;
  }

  /** Once answers are overdue, ends the proposals that need not or cannot wait for them, and resends the others. */
  #pursue(attempt: Attempt, limitMs: number, now: Now): void {
    const isExpired = now.bootMs - attempt.askedMs >= limitMs;
    if (now.bootMs < attempt.overdueMs(now) && !isExpired) return;
    this.#endRefreshed(attempt);
    this.#failRejected(attempt, now);
    if (attempt.proposals.size === 0) return;
    this.counts[isExpired ? "expired" : "resent"] += 1;
    if (!isExpired) attempt.resend(this.deps, now);
    else for (const late of [...attempt.proposals.values()]) this.fail(attempt, late, "too few voters responded", now);
  }

  #isChosen(attempt: Attempt, proposal: Proposal): boolean {
    const { rules, membership } = this.deps;
    return attempt.groupOf(proposal).every(({ accepts }) => rules.isQuorum(membership.voterIds, accepts));
  }

  /** Ends the refreshes that a majority has accepted, because the remaining voters have had enough time to reply. */
  #endRefreshed(attempt: Attempt): void {
    for (const proposal of [...attempt.proposals.values()])
      if (proposal.value !== undefined && !("leader" in proposal.intent) && this.#isChosen(attempt, proposal))
        this.finish(attempt, proposal, { kind: "chosen", value: proposal.value, everywhere: false });
  }

  /** Fails proposals that one voter rejected while the others do not reply: only a higher ballot can succeed. */
  #failRejected(attempt: Attempt, now: Now): void {
    for (const proposal of [...attempt.proposals.values()])
      if (proposal.rejections.length > 0 && proposal.phase !== "fencing")
        this.fail(
          attempt,
          proposal,
          "a competing claim has a higher ballot, and the other voters are unreachable",
          now,
        );
  }

  /** Fails all proposals in progress, so that they are retried under the new voter set. */
  onConfigChange(now: Now): void {
    this.fences.onConfigChange();
    this.lateAccepts.clear();
    for (const attempt of [...this.attempts.values()])
      for (const open of [...attempt.proposals.values()]) this.fail(attempt, open, "the voter set changed", now);
  }
}

/** An operator's stop expires within seconds, and a migrated guest is paused from its release until its claim. */
function isPressing(intent: Intent | SideIntent): boolean {
  if (intent.kind === "release") return intent.handover !== undefined;
  return intent.kind === "stop" || (intent.kind === "claim" && intent.ticket !== undefined);
}

interface QueuedProposal {
  readonly guest: GuestId;
  readonly intent: Intent;
  readonly owner: Owner | undefined;
}

interface BatchedProposal extends QueuedProposal {
  readonly resources: readonly ResourceId[];
}

export interface Owner {
  readonly host: HostId;
  readonly inc: number;
}
