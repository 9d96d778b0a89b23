/**
 * Measures the ballot time: how long a majority of the voters takes to answer one phase of a ballot. Every timer that
 * waits for a ballot derives from it, so that slow voters get no more requests than fast ones.
 *
 * It affects only when a request is repeated or given up. No lease, grant or fence time depends on it.
 */

import type { Membership } from "../base/membership.ts";
import { majority } from "../base/quorum.ts";
import type { Now } from "../base/time.ts";
import type { VoterId } from "../base/types.ts";

/** The ballot time never exceeds this, so that one long stall cannot delay the recovery from a later fault much. */
export const ceilingMs = 5_000;
/** Shorter times count as zero, so that the timers of a healthy fleet are constant. */
const floorMs = 100;
/** Minimum delay before a request is resent. @default 400 ms: several round trips of any LAN */
export const resendMinMs = 400;
/** A measurement predicts later ballots for this long. */
const validMs = 30_000;
/** An answer is still measured this long after its request, even if the ballot has ended. */
const awaitedMs = 60_000;
/** A voter is reported as slow if its answers take this long, or if it owes one for twice as long. */
const slowMs = 500;

export type Phase = "prepare" | "accept";

/** The first request of one phase of a ballot. Times are boot time. */
interface Round {
  readonly sentMs: number;
  resentMs: number;
  /** An answer before this time follows the last resend so closely that the earlier requests were probably lost. */
  promptUntilMs: number;
  /** How long each voter took. */
  readonly answers: Map<VoterId, number>;
}

interface Sample {
  readonly ms: number;
  readonly atMs: number;
}

export class BallotTime {
  readonly #membership: Membership;
  /** By phase and ballot, oldest first. */
  readonly #rounds = new Map<string, Round>();
  readonly #lastAnswers = new Map<VoterId, Sample & { readonly previousMs: number }>();
  readonly #renewedMs = new Map<VoterId, number>();
  readonly #openBallots: () => Iterable<string>;
  #majority: Sample | undefined;

  constructor(membership: Membership, openBallots: () => Iterable<string>) {
    this.#membership = membership;
    this.#openBallots = openBallots;
  }

  onSent(ballot: string, phase: Phase, now: Now): void {
    for (const [key, { sentMs }] of this.#rounds) {
      if (now.bootMs - sentMs < awaitedMs) break;
      this.#rounds.delete(key);
    }
    const round = { sentMs: now.bootMs, resentMs: now.bootMs, promptUntilMs: 0, answers: new Map() };
    if (!this.#rounds.has(roundKey(ballot, phase))) this.#rounds.set(roundKey(ballot, phase), round);
  }

  onResent(ballot: string, now: Now): void {
    for (const round of this.#roundsOf(ballot)) {
      round.promptUntilMs = now.bootMs + (now.bootMs - round.resentMs) / 8;
      round.resentMs = now.bootMs;
    }
  }

  onAnswer(ballot: string, phase: Phase, voter: VoterId, now: Now): void {
    const round = this.#rounds.get(roundKey(ballot, phase));
    if (round === undefined || round.answers.has(voter)) return;
    // Counting the wait for a resend would let lost messages slow down their own recovery.
    const ms = now.bootMs - (now.bootMs < round.promptUntilMs ? round.resentMs : round.sentMs);
    round.answers.set(voter, ms);
    this.#lastAnswers.set(voter, { ms, atMs: now.bootMs, previousMs: validMsOf(this.#lastAnswers.get(voter), now) });
    if (round.answers.size !== this.#needed) return;
    // The time falls gradually, because a rejection needs no sync and is faster than the next promise.
    const slowestMs = Math.max(validMsOf(this.#majority, now) / 2, ...round.answers.values());
    this.#majority = { ms: Math.min(ceilingMs, slowestMs), atMs: now.bootMs };
  }

  /** Renewals bypass the disk and the queue of requests, so they tell a slow voter from an unreachable one. */
  onRenewalAnswer(voter: VoterId, now: Now): void {
    this.#renewedMs.set(voter, now.bootMs);
  }

  /** The time according to completed rounds. */
  measuredMs(now: Now): number {
    return bounded(validMsOf(this.#majority, now));
  }

  /** Like {@link measuredMs}, but at least as long as a reachable majority has left a ballot in progress waiting. */
  expectedMs(now: Now): number {
    let ms = this.measuredMs(now);
    for (const round of this.#openRounds())
      if (round.answers.size < this.#needed && round.answers.size + this.#debtors(round, now).length >= this.#needed)
        ms = Math.max(ms, bounded(now.bootMs - round.sentMs));
    return ms;
  }

  /** The delay before a request that has been waiting for `waitedMs` is sent again. */
  resendMs(now: Now, waitedMs = 0): number {
    return Math.min(ceilingMs, Math.max(resendMinMs, 2 * this.measuredMs(now), waitedMs / 2));
  }

  /** How long a ballot waits for answers after its latest request. */
  limitMs(now: Now): number {
    return Math.max(2_000, this.#membership.config.profile.fenceMs, 6 * this.expectedMs(now));
  }

  /** How long after the beginning of a ballot further proposals wait for its end. */
  sharingMs(now: Now): number {
    return Math.max(floorMs, 3 * this.measuredMs(now));
  }

  /** How long a rival needs to finish its ballot: PREPARE, FENCE and ACCEPT. */
  rivalMs(now: Now): number {
    return 3 * this.measuredMs(now);
  }

  /** How long another host's claim may take to become known: a rejected ballot, a whole one, and that host's syncs. */
  claimMs(now: Now): number {
    return 8 * this.expectedMs(now);
  }

  /** The voters that answer slowly, each with the time that it takes. One late answer counts only during a ballot. */
  slowVoters(now: Now): ReadonlyMap<VoterId, number> {
    const slow = new Map<VoterId, number>();
    const open = this.#openRounds();
    for (const [voter, last] of this.#lastAnswers)
      if (validMsOf(last, now) >= slowMs && (last.previousMs >= slowMs || open.length > 0)) slow.set(voter, last.ms);
    for (const round of open) {
      const owedMs = now.bootMs - round.sentMs;
      if (owedMs < 2 * slowMs) continue;
      for (const voter of this.#debtors(round, now)) slow.set(voter, Math.max(owedMs, slow.get(voter) ?? 0));
    }
    return slow;
  }

  get #needed(): number {
    return majority(this.#membership.config.voters.length);
  }

  #roundsOf(ballot: string): readonly Round[] {
    return (["prepare", "accept"] as const).flatMap((phase) => this.#rounds.get(roundKey(ballot, phase)) ?? []);
  }

  /** The current phase of each ballot in progress. */
  #openRounds(): readonly Round[] {
    return [...this.#openBallots()].flatMap((ballot) => this.#roundsOf(ballot).at(-1) ?? []);
  }

  /** The voters that answer renewals, but have not answered this round. */
  #debtors({ answers }: Round, now: Now): readonly VoterId[] {
    const { voterIds, config } = this.#membership;
    const sinceMs = now.bootMs - config.profile.fenceMs;
    return voterIds.filter((voter) => !answers.has(voter) && (this.#renewedMs.get(voter) ?? sinceMs) > sinceMs);
  }
}

function roundKey(ballot: string, phase: Phase): string {
  return `${phase} ${ballot}`;
}

function validMsOf(sample: Sample | undefined, now: Now): number {
  return sample !== undefined && now.bootMs - sample.atMs < validMs ? sample.ms : 0;
}

function bounded(ms: number): number {
  return ms < floorMs ? 0 : Math.min(ceilingMs, ms);
}
