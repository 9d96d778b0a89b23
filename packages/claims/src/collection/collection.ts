/**
 * Deletes the registers of guests that have no state left on any host (protocol, step 18). Every voter periodically
 * scans its own registers, and every member replies. Nothing is resent: a failed round leaves its registers to the next
 * scan.
 */

import type { Random } from "../base/random.ts";
import { sweepPeriodMs } from "../base/retention.ts";
import type { Now } from "../base/time.ts";
import type { Ballot, FleetHost, GuestId, HostId } from "../base/types.ts";
import { attemptKey } from "../claimant/attempt.ts";
import type { Claimant } from "../claimant/claimant.ts";
import {
  type Collect,
  type CollectEntry,
  type CollectReply,
  type CollectStep,
  collectSteps,
  isForMembers,
  registersPerRound,
  tombstone,
} from "../formats/collect-messages.ts";
import { slotRegister } from "../formats/orders.ts";
import { decodeRegister } from "../formats/registers.ts";
import type { ControllerContext } from "../guests/context.ts";
import { forgetLastRuns } from "../guests/leaving/last-runs.ts";
import { hashText } from "../placement/rendezvous.ts";
import { ChangeGuard } from "../voter/change-guard.ts";
import { isObsolete, onCollect } from "../voter/on-collect.ts";
import { floorRegister } from "../voter/state.ts";
import type { Voter } from "../voter/voter.ts";

export interface CollectionDependencies
  extends Pick<
    ControllerContext,
    "self" | "rules" | "outbox" | "membership" | "holder" | "holds" | "gossip" | "all" | "here"
  > {
  readonly claimant: Pick<Claimant, "newBallot" | "sawBallot">;
  readonly voter: Voter | undefined;
  readonly random: Random;
}

interface Round {
  readonly ballot: Ballot;
  readonly cfg: number;
  readonly members: readonly HostId[];
  step: CollectStep;
  entries: readonly CollectEntry[];
  readonly replies: Map<HostId, readonly CollectEntry[]>;
}

const stepTimeoutMs = 5_000;
/** Delay between two rounds, so that claims and renewals never queue behind a backlog. */
const pauseMs = 50;

export class Collection {
  readonly #deps: CollectionDependencies;
  readonly #guard: ChangeGuard | undefined;
  #members: readonly HostId[] | undefined;
  #remains: ReadonlySet<GuestId> | undefined;
  /** The registers that the current scan has yet to check, in reverse order. */
  #pending: GuestId[] = [];
  #round: Round | undefined;
  #nextMs: number;

  constructor(deps: CollectionDependencies, now: Now) {
    this.#deps = deps;
    this.#guard = deps.voter && new ChangeGuard({ state: deps.voter.state, outbox: deps.outbox });
    this.#nextMs = now.bootMs + sweepPeriodMs(deps.here.retentionMs);
  }

  get nextMs(): number {
    return this.#nextMs;
  }

  onMembers(hosts: readonly FleetHost[]): void {
    this.#members = hosts.flatMap(({ host, observer }) => (observer === true ? [] : [host])).sort();
  }

  onRemains(guests: readonly GuestId[]): void {
    this.#remains = new Set(guests);
  }

  tick(now: Now): void {
    if (now.bootMs < this.#nextMs) return;
    const { voter, claimant, membership } = this.#deps;
    const members = this.#members;
    this.#guard?.revokeAbandoned(now);
    // A round that is still open has timed out, and the next one would too.
    if (this.#round !== undefined || members === undefined || voter === undefined || !this.#isServing) {
      this.#endScan(now);
      return;
    }
    if (this.#pending.length === 0) {
      // Scan guests before UUIDs and disks, whose registers become obsolete only after their guest's.
      const isResource = (guest: GuestId) =>
        decodeRegister(guest, voter.state.registers.get(guest)?.value ?? tombstone).heldBy !== undefined;
      const names = [...voter.state.registers.keys()];
      this.#pending = [...names.filter(isResource), ...names.filter((guest) => !isResource(guest))];
    }
    const entries = this.#takeCandidates(voter, now);
    if (entries.length === 0) {
      this.#endScan(now);
      return;
    }
    const cfg = membership.config.number;
    this.#round = { ballot: claimant.newBallot(), cfg, members, step: "check", entries, replies: new Map() };
    this.#send(this.#round, now);
  }

  /** Handles a request as a member, and also as a voter if this host is one. */
  onRequest(from: HostId, request: Collect, now: Now): void {
    const { self, rules, outbox, membership, voter, claimant, holds } = this.#deps;
    const { fleet, cfg, life, ballot, step } = request;
    if (ballot.host !== from || cfg !== membership.config.number) return;
    if (this.#members === undefined || !rules.asksSameMembers(request.members, hashOf(this.#members))) return;
    const isVoter = membership.config.voters.some(({ host }) => host === self);
    if (isVoter ? !this.#isServing : !isForMembers(step)) return;
    // The floor will rise to this ballot, and a first claim below it would cost a round trip.
    claimant.sawBallot(ballot);
    // Postpone this host's own scan, because two collectors would outbid each other.
    if (from !== self && this.#round === undefined) this.#nextMs = Math.max(this.#nextMs, now.bootMs + 10 * pauseMs);
    const asked = request.registers.filter(({ guest }) => !isForMembers(step) || this.#hasForgotten(guest));
    // Every member has passed the check by now. All forget together, so that none tells another of the order again.
    if (step === "confirm") {
      holds.stops.forget(asked, now);
      forgetLastRuns(this.#deps, asked);
    }
    const done =
      isVoter && voter !== undefined
        ? onCollect({ state: voter.state, rules, outbox }, { ...request, registers: asked }, now)
        : asked;
    const registers = step === "promise" ? done : done.map(({ guest }) => ({ guest }));
    outbox.send(from, { kind: "collect-reply", fleet, cfg, life, ballot, step, registers });
  }

  onReply(from: HostId, reply: CollectReply, now: Now): void {
    const round = this.#round;
    if (round?.step !== reply.step || attemptKey(round.ballot) !== attemptKey(reply.ballot)) return;
    if (round.cfg !== this.#deps.membership.config.number) return;
    const asked = this.#addressees(round);
    if (!asked.includes(from)) return;
    round.replies.set(from, reply.registers);
    if (!this.#deps.rules.isUnanimous(asked, [...round.replies.keys()])) return;
    round.entries = round.entries.flatMap((entry) => this.#agreed(round, entry) ?? []);
    const next = collectSteps[collectSteps.indexOf(round.step) + 1];
    if (next === undefined || round.entries.length === 0) {
      this.#round = undefined;
      if (this.#pending.length === 0) this.#endScan(now);
      else this.#nextMs = now.bootMs + pauseMs;
      return;
    }
    round.step = next;
    this.#send(round, now);
  }

  /** The entry for the next step; undefined unless every reply lists it. */
  #agreed({ step, replies }: Round, entry: CollectEntry): CollectEntry | undefined {
    const { guest } = entry;
    let highest: CollectEntry = { guest };
    for (const registers of replies.values()) {
      const found = registers.find((each) => each.guest === guest);
      if (found === undefined) return undefined;
      const [theirs, best] = [found.acceptedBallot, highest.acceptedBallot];
      if (theirs !== undefined && (best === undefined || this.#deps.rules.isHigher(theirs, best))) highest = found;
    }
    return step === "promise" && highest.value !== undefined ? { guest, value: highest.value } : { guest };
  }

  #send(round: Round, now: Now): void {
    const { outbox, membership, holder } = this.#deps;
    const { ballot, cfg, step, entries: registers } = round;
    const header = { fleet: membership.fleet, cfg, life: holder.identity.life, members: hashOf(round.members) };
    round.replies.clear();
    for (const host of this.#addressees(round))
      outbox.send(host, { kind: "collect", ...header, ballot, step, registers });
    this.#nextMs = now.bootMs + stepTimeoutMs;
  }

  #addressees({ step, members }: Round): readonly HostId[] {
    const voters = this.#deps.membership.config.voters.map(({ host }) => host);
    return [...new Set(isForMembers(step) ? [...voters, ...members] : voters)];
  }

  #takeCandidates({ state }: Voter, now: Now): readonly CollectEntry[] {
    const { rules, outbox, claimant } = this.#deps;
    const entries: CollectEntry[] = [];
    while (entries.length < registersPerRound) {
      const guest = this.#pending.pop();
      if (guest === undefined) break;
      const register = state.registers.get(guest);
      if (register === undefined) continue;
      claimant.sawBallot(register.promised);
      const { value } = register;
      if (
        guest === floorRegister ||
        !this.#hasForgotten(guest) ||
        !isObsolete({ state, rules, outbox }, guest, value, now)
      )
        continue;
      entries.push(value === undefined ? { guest } : { guest, value });
    }
    return entries;
  }

  #endScan(now: Now): void {
    const { here, random } = this.#deps;
    this.#round = undefined;
    this.#pending = [];
    this.#nextMs = now.bootMs + sweepPeriodMs(here.retentionMs) * (0.5 + random.next());
  }

  get #isServing(): boolean {
    const { voter, rules } = this.#deps;
    return voter?.active === true && rules.mayCollect(this.#guard?.isChanging === true);
  }

  /** False until this host has seen its policy, its domains and its state records. */
  #hasForgotten(guest: GuestId): boolean {
    const { rules, here, all, gossip, holds } = this.#deps;
    const isInformed = !here.hypervisor || (here.policySeen && here.observedOnce && here.hypervisorUp);
    if (!isInformed || this.#remains === undefined || guest === slotRegister) return false;
    const isTracked = all.has(guest) || gossip.store.guest(guest).size > 0 || holds.ofGuest(guest) !== undefined;
    return rules.hasForgotten(isTracked, this.#remains.has(guest));
  }
}

function hashOf(members: readonly HostId[]): number {
  return hashText(members.join("\n")) >>> 0;
}
