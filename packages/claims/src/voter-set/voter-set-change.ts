/**
 * Coordinates a change of the voter set (protocol, step 11): copy the registers to the new set while the old one still
 * serves, choose the next configuration at the old voters, seal a majority of them, copy what changed meanwhile, and
 * activate. No leases are granted from the seal to the activation.
 *
 * Any host can repeat any step: the choice is a Paxos register, a seal names the chosen configuration, sealed state
 * does not change, and a new voter accepts only a complete copy. So if a coordinator dies midway, a host that sees
 * sealed old voters and no responding new ones takes over.
 */

import { ballotAbove } from "../base/ballot.ts";
import type { OperatorCommand } from "../base/events.ts";
import { grantMs } from "../base/profile.ts";
import { isVoterCountAllowed, majority } from "../base/quorum.ts";
import type { Now } from "../base/time.ts";
import type { Configuration, HostId } from "../base/types.ts";
import type { VoterReply } from "../formats/messages.ts";
import type { ChangeContext } from "./context.ts";
import { askAgainBeforeSeal, type Change, newChange, onChangeReply, onResendPeriod, sendPhase } from "./phases.ts";
import { type AmendRegisters, changeFromReset } from "./reset-quorum.ts";
import { Stragglers } from "./stragglers.ts";

const resendMs = 500;

const stragglersMs = 5_000;

/** How long a voter that missed a change waits for the coordinator's copy. */
const leftOutMs = 4 * stragglersMs;
/** The syncs, one after another, between the seal and the first lease of the new set. */
const syncsWithoutLeases = 5;
/** How long a change waits for slow voters. It cannot wait forever, because it may be the remedy for a slow disk. */
const slowVotersMs = 30_000;

interface Dependencies extends ChangeContext {
  /** Returns the hosts whose guests would restart, because only a standby keeps their lease. */
  standbys(now: Now): readonly HostId[];
}

export class VoterSetChange {
  readonly #deps: Dependencies;
  #change: Change | undefined;
  #stragglers: Stragglers | undefined;
  #highestSeen = 0;
  #copies = 0;
  /** When the current ballot began (boot time). */
  #ballotMs = 0;
  /** When the first slow round of the requested change ended (boot time). */
  #slowSinceMs: number | undefined;
  #mayOutbid = false;
  /** Since when (boot time) this host's voter has lacked the registers of the current configuration. */
  #leftOutSinceMs: number | undefined;
  /** The configuration that this host has proposed only in order to get those registers. */
  #repetition: Configuration | undefined;
  nextWakeMs = Number.POSITIVE_INFINITY;

  constructor(deps: Dependencies, now: Now) {
    this.#deps = deps;
    if (beginsWithCopy(deps.membership.config)) this.watch(now);
  }

  /** Begins a change of the voters or the profile. Logs a refusal if the number of voters is even or above 7. */
  begin(wanted: Partial<Pick<Configuration, "voters" | "profile">> & { readonly force?: true }, now: Now): void {
    const { membership, outbox } = this.#deps;
    const { config } = membership;
    const { voters = config.voters, profile = config.profile } = wanted;
    if (this.#change !== undefined && !this.#isChoosingRepetition) {
      // Refuse a second request: dropping a change after its seal would leave no voter serving.
      outbox.log({ level: "warning", code: "CHANGE_UNDER_WAY", text: "a voter change is already in progress" });
      return;
    }
    if (!isVoterCountAllowed(voters.length) || new Set(voters.map((v) => v.voter)).size !== voters.length) {
      outbox.log({
        level: "warning",
        code: "VOTER_COUNT",
        text: "a voter set has 1, 3, 5 or 7 different voters",
      });
      return;
    }
    if (this.#sparesStandbys(wanted.force === true, now)) {
      const text = `the change would restart the guests of ${this.#deps.standbys(now).join(", ")}, which only a standby keeps`;
      outbox.log({ level: "warning", code: "CHANGE_REFUSED", text });
      return;
    }
    const next: Configuration = {
      number: config.number + 1,
      voters,
      profile,
      quarantineMs: grantMs(config.profile),
      previous: { number: config.number, voters: config.voters },
    };
    this.#slowSinceMs = undefined;
    this.#mayOutbid = true;
    this.#run(config, next, "choosing", now);
  }

  #sparesStandbys(isForced: boolean, now: Now): boolean {
    return this.#deps.rules.standby.refusesChange(this.#deps.standbys(now).length > 0, isForced);
  }

  /** Creates a new set from this host's own voter. Returns false if the reset is refused. */
  reset(
    command: Extract<OperatorCommand, { readonly kind: "reset-quorum" }>,
    amend: AmendRegisters,
    now: Now,
  ): boolean {
    const change = changeFromReset(this.#deps, command, amend, now);
    if (change === undefined) return false;
    this.#change = change;
    this.#send(now);
    return true;
  }

  /** Schedules a check, in a few seconds, of whether a change that began elsewhere has been completed. */
  watch(now: Now): void {
    this.nextWakeMs = Math.min(this.nextWakeMs, now.bootMs + resendMs * (4 + 4 * this.#deps.random.next()));
  }

  /** Schedules a check for an unfinished change after an old voter has reported being sealed. */
  onSealedNotice(now: Now): void {
    if (this.#change !== undefined || Number.isFinite(this.nextWakeMs)) return;
    this.nextWakeMs = now.bootMs + resendMs * (2 + 2 * this.#deps.random.next());
  }

  #run(old: Pick<Configuration, "number" | "voters">, next: Configuration, phase: Change["phase"], now: Now): void {
    const { self, holder } = this.#deps;
    this.#copies += 1;
    this.#ballotMs = now.bootMs;
    const { life } = holder.identity;
    const copy = `${self}/${life}/${this.#copies}`;
    this.#change = newChange(old, next, phase, ballotAbove(this.#highestSeen, self, life), copy);
    this.#send(now);
  }

  #send(now: Now): void {
    const change = this.#change;
    if (change !== undefined && this.#postponesSeal(change, now)) askAgainBeforeSeal(change);
    else if (change !== undefined) sendPhase(this.#deps, change);
    this.nextWakeMs = this.#change === undefined ? Number.POSITIVE_INFINITY : now.bootMs + resendMs;
  }

  /**
   * A voter with a long lease outstanding refuses the seal. If others accepted it, neither set might grant leases until
   * that lease ends. So the first seal waits while a long lease may exist.
   */
  #postponesSeal({ phase, responders, next }: Change, now: Now): boolean {
    const { rules, membership, holds, voter, members } = this.#deps;
    const hasBegun =
      responders.length > 0 || membership.pendingChange !== undefined || next.number <= membership.config.number;
    if (phase !== "sealing" || hasBegun) return false;
    const held = members().filter((host) => holds.holdsHost(host) || holds.restartOf(host) !== undefined);
    return !rules.maySeal(held.length + (voter?.state.long.holders(now).length ?? 0));
  }

  /** `completed`: the new configuration was adopted in this step. `not-mine`: another state machine's reply. */
  onReply(from: HostId, reply: VoterReply, now: Now): "completed" | "handled" | "not-mine" {
    this.#dropNeedlessRepetition();
    const change = this.#change;
    if (isChangeReply(reply)) this.#stragglers?.onReply(from, reply);
    if (change === undefined || !isChangeReply(reply)) return isChangeReply(reply) ? "handled" : "not-mine";
    const before = change.phase;
    if ("rejectedBy" in reply && reply.rejectedBy !== undefined)
      this.#highestSeen = Math.max(this.#highestSeen, reply.rejectedBy.n);
    onChangeReply(this.#deps, change, from, reply);
    // The higher ballot may remain from a coordinator that has given up or crashed, so it is outbid once.
    if (change.phase === "rejected" && before === "choosing" && this.#mayOutbid) {
      this.#mayOutbid = false;
      this.#run(change.old, change.wanted, "choosing", now);
      return "handled";
    }
    if (change.phase === "rejected") {
      this.#change = undefined;
      this.#deps.outbox.log({
        level: "warning",
        code: "CHANGE_REFUSED",
        text: "the voter change was rejected: a competing change was chosen first",
      });
      return "handled";
    }
    if (change.phase === before) return "handled";
    if (before === "choosing" && this.#awaitsSlowVoters(now)) {
      this.#highestSeen = Math.max(this.#highestSeen, change.ballot.n);
      this.#run(change.old, change.wanted, "choosing", now);
      return "handled";
    }
    if (change.phase !== "complete") {
      this.#send(now);
      return "handled";
    }
    return this.#complete(change, now);
  }

  /**
   * The first round of a ballot takes one sync at a majority. If that was too slow for leases to outlast the change,
   * the round is repeated until the voters are fast again.
   */
  #awaitsSlowVoters(now: Now): boolean {
    const { membership, outbox } = this.#deps;
    const { fenceMs, renewMs } = membership.config.profile;
    const roundMs = Math.round(now.bootMs - this.#ballotMs);
    if (roundMs * syncsWithoutLeases <= fenceMs - renewMs) return false;
    // One slow round may only have waited for a hold or a lost message.
    this.#slowSinceMs ??= now.bootMs;
    const waits = now.bootMs - this.#slowSinceMs < slowVotersMs;
    const next = waits
      ? `the voter change waits for up to ${slowVotersMs / 1_000} s, because it could pause guests`
      : "the voter change continues nevertheless, and may pause guests";
    if (!waits || this.#ballotMs === this.#slowSinceMs)
      outbox.log({ level: "warning", code: "VOTERS_SLOW", text: `the voters took ${roundMs} ms to answer; ${next}` });
    return waits;
  }

  #complete(change: Change, now: Now): "completed" | "handled" {
    const { membership, outbox } = this.#deps;
    this.#change = undefined;
    this.#stragglers = new Stragglers(this.#deps, change, change.activated);
    this.nextWakeMs = now.bootMs + stragglersMs;
    const isAdopted = membership.adopt(change.next);
    outbox.send("*", membership.notice(change.next, false));
    return isAdopted ? "completed" : "handled";
  }

  tick(now: Now): void {
    this.#deps.voter?.tick(now);
    if (now.bootMs < this.nextWakeMs) return;
    this.nextWakeMs = Number.POSITIVE_INFINITY;
    this.#dropNeedlessRepetition();
    const { pendingChange, config } = this.#deps.membership;
    if (this.#change !== undefined && !onResendPeriod(this.#deps, this.#change)) this.#abandon();
    // A set without its registers cannot choose a successor, so the change that created it must be completed first.
    const isBlocked = this.#change?.phase === "choosing" && config.previous !== undefined && this.#isStuck(now);
    if (this.#change !== undefined && !isBlocked && !this.#isOver(this.#change, now)) {
      this.#send(now);
      return;
    }
    this.#change = undefined;
    if (pendingChange !== undefined && pendingChange.number === config.number + 1)
      this.#run(config, pendingChange, "sealing", now);
    else if (config.previous !== undefined && this.#isStuck(now)) this.#run(config.previous, config, "sealing", now);
    else if (beginsWithCopy(config)) this.#repeatIfLeftOut(now);
    if (this.#change !== undefined) return;
    if (this.#stragglers?.retry() === true) this.nextWakeMs = Math.min(this.nextWakeMs, now.bootMs + stragglersMs);
    else this.#stragglers = undefined;
  }

  /**
   * The copy for a voter that missed a change or a reset is lost when the coordinator's agent ends, and the old voters
   * may no longer have their sealed state. A change to the same voters makes a new copy.
   */
  #repeatIfLeftOut(now: Now): void {
    const { outbox, rules } = this.#deps;
    this.watch(now);
    this.#leftOutSinceMs = this.#isLeftOut ? (this.#leftOutSinceMs ?? now.bootMs) : undefined;
    if (!rules.repeatsMissedChange(now.bootMs - (this.#leftOutSinceMs ?? now.bootMs) >= leftOutMs)) return;
    if (this.#sparesStandbys(false, now)) return;
    const text = "this voter missed the last voter change, and repeats it to get a copy of the registers";
    outbox.log({ level: "warning", code: "CHANGE_REPEATED", text });
    this.#leftOutSinceMs = undefined;
    this.begin({}, now);
    this.#repetition = this.#change?.wanted;
  }

  #dropNeedlessRepetition(): void {
    if (!this.#isChoosingRepetition) return;
    if (!this.#isLeftOut || this.#change?.old.number !== this.#deps.membership.config.number) this.#change = undefined;
  }

  get #isChoosingRepetition(): boolean {
    return this.#change?.phase === "choosing" && this.#change.wanted === this.#repetition;
  }

  get #isLeftOut(): boolean {
    const { voter, membership, self } = this.#deps;
    return voter !== undefined && !voter.active && membership.isVoter(voter.state.disk, self);
  }

  #abandon(): void {
    const text = this.#change?.rejections.length
      ? "the voter change was rejected: a competing change came first, and too few other voters answered"
      : "too few voters answered while the registers were copied; the configuration is unchanged";
    this.#change = undefined;
    this.#deps.outbox.log({ level: "warning", code: "CHANGE_REFUSED", text });
  }

  /**
   * Whether the new set already grants this host a lease, so that nothing is left to complete. Continuing could wait
   * forever for an old voter that has failed since, and block other changes. Stopping is safe, because a crash could do
   * the same at any time.
   */
  #isOver(change: Change, now: Now): boolean {
    const { rules, membership, holder } = this.#deps;
    return !rules.needsCompleting(change.next.number <= membership.config.number, holder.isGrantedByCurrent(now));
  }

  /** Too few voters of the adopted configuration reply, perhaps because the registers were never copied to them. */
  #isStuck(now: Now): boolean {
    const { membership, holder, hypervisor } = this.#deps;
    if (!hypervisor) return false;
    // Do not wait for the old set's lease to expire, which would pause the guests.
    if (holder.isLeased(now)) return !holder.isGrantedByCurrent(now);
    return holder.reachableVoters(now) < majority(membership.config.voters.length);
  }
}

/** Whether the voters of this configuration need a copy of the registers, as all but the founders do. */
function beginsWithCopy({ previous, reset }: Configuration): boolean {
  return previous !== undefined || reset !== undefined;
}

function isChangeReply(reply: VoterReply): boolean {
  return ["propose-config-reply", "seal-reply", "snapshot-reply", "install-reply", "activate-reply"].includes(
    reply.kind,
  );
}
