import type {
  Ballot,
  ClaimValue,
  Configuration,
  DurableRecord,
  GuestId,
  HostId,
  KnownHost,
  VoterId,
} from "@berth/claims";
import { entryOf } from "../time/map-entry.ts";
import { FenceLedger } from "./fence-ledger.ts";
import type { Violation } from "./violation.ts";

/**
 * Determines which claims are *chosen*, from the voters' disks alone.
 *
 * Every durable register write is recorded as an acceptance of its ballot by that disk. A value is chosen as soon as a
 * majority of one configuration's disks has ever accepted its ballot. The oracle thus knows a guest's owner without
 * asking any agent. It also checks the registers: a ballot never carries two values, epochs never decrease, and an
 * incarnation that a majority has fenced never gets a claim.
 */
interface Accepted {
  readonly ballot: Ballot;
  readonly value: ClaimValue;
  readonly voters: Set<VoterId>;
  /** Number of quorum resets before the ballot was first accepted. */
  readonly era: number;
  chosen: boolean;
}

export interface ChosenClaim {
  readonly ballot: Ballot;
  readonly value: ClaimValue;
  /**
   * Incremented by every `reset-quorum`. The lost majority's state is gone, so ballots and releases are compared
   * only within one era. New claims and executions are checked across eras.
   */
  readonly era: number;
}

export interface ClaimListener {
  chosen(guest: GuestId, now: ChosenClaim, before: ChosenClaim | undefined): void;
  fencedByMajority(host: HostId, inc: number): void;
}

export class ClaimOracle {
  #configs = new Map<number, Configuration>();
  #seen = new Set<string>();
  #accepted = new Map<GuestId, Map<string, Accepted>>();
  #latest = new Map<GuestId, ChosenClaim>();
  #written: FenceLedger;
  #effective: FenceLedger;
  #active = new Map<VoterId, number>();
  #era = 0;
  #listener: ClaimListener;
  #report: (code: Violation["code"], text: string) => void;

  constructor(listener: ClaimListener, report: (code: Violation["code"], text: string) => void) {
    this.#listener = listener;
    this.#report = report;
    const isMajority = (voters: ReadonlySet<VoterId>): boolean => this.majorityConfig(voters) !== undefined;
    this.#written = new FenceLedger(isMajority, () => {});
    this.#effective = new FenceLedger(isMajority, (host, inc) => listener.fencedByMajority(host, inc));
  }

  addConfig(config: Configuration): void {
    // After the only voter of a reset has lost its disk, a second reset gets the same number.
    const key = `${config.number} ${config.reset === undefined ? "" : config.voters.map(({ voter }) => voter)}`;
    if (this.#seen.has(key) || (config.reset === undefined && this.#configs.has(config.number))) return;
    this.#seen.add(key);
    this.#configs.set(config.number, config);
    if (config.reset !== undefined) this.#era += 1;
    this.#written.evaluateAll();
    this.#effective.evaluateAll();
    for (const [guest, ballots] of this.#accepted) {
      for (const entry of ballots.values()) {
        // The new voters may once have accepted a ballot that the old ones have since outvoted.
        const latest = this.#latest.get(guest);
        if (!entry.chosen && (latest === undefined || !isOlder(entry, latest))) this.#checkChosen(guest, entry);
      }
    }
  }

  configNumbered(number: number): Configuration | undefined {
    return this.#configs.get(number);
  }

  get wasReset(): boolean {
    return this.#era > 0;
  }

  latestConfig(): Configuration | undefined {
    let latest: Configuration | undefined;
    for (const config of this.#configs.values())
      if (latest === undefined || config.number > latest.number) latest = config;
    return latest;
  }

  /** Returns the highest configuration number that a majority of its voters has activated, initially 1. */
  activeNumber(): number {
    let highest = 1;
    for (const config of this.#configs.values()) {
      const active = config.voters.filter(({ voter }) => (this.#active.get(voter) ?? 0) >= config.number);
      if (active.length > config.voters.length / 2) highest = Math.max(highest, config.number);
    }
    return highest;
  }

  activeOf(voter: VoterId): number {
    return this.#active.get(voter) ?? 0;
  }

  owner(guest: GuestId): ChosenClaim | undefined {
    return this.#latest.get(guest);
  }

  /** The highest incarnation whose fence by a majority is in effect, or 0. No guest may execute under it. */
  fencedInc(host: HostId): number {
    return this.#effective.fencedInc(host);
  }

  /** The highest incarnation fenced on a majority of disks, or 0. Includes copied fences not yet in effect. */
  fencedOnDisks(host: HostId): number {
    return this.#written.fencedInc(host);
  }

  fencedAnywhere(host: HostId): number {
    return this.#written.fencedAnywhere(host);
  }

  /** A voter's own fence takes effect immediately, and a copied one after the quarantine. */
  fenceTakesEffect(voter: VoterId, host: HostId, inc: number): void {
    this.#effective.note(voter, host, inc);
  }

  /** @param copied whether the record was copied for a new voter set; a fence then awaits `fenceTakesEffect` */
  written(voter: VoterId, record: DurableRecord, copied = false): void {
    switch (record.kind) {
      case "config":
        this.addConfig(record.value);
        return;
      case "voter-active":
        this.#active.set(voter, record.value.cfg);
        return;
      case "voter-sealed":
        if (record.value !== null) this.addConfig(record.value);
        return;
      case "voter-register": {
        const { acceptedBallot, value } = record.value ?? {};
        if (acceptedBallot !== undefined && value !== undefined)
          this.#accept(voter, record.guest, acceptedBallot, value);
        return;
      }
      case "voter-host":
        this.#written.note(voter, record.host, fencedBy(record.value));
        if (!copied) this.fenceTakesEffect(voter, record.host, fencedBy(record.value));
        return;
      default:
        return;
    }
  }

  majorityConfig(voters: ReadonlySet<VoterId>): Configuration | undefined {
    for (const config of this.#configs.values()) {
      let count = 0;
      for (const { voter } of config.voters) if (voters.has(voter)) count += 1;
      if (count > config.voters.length / 2) return config;
    }
    return undefined;
  }

  #accept(voter: VoterId, guest: GuestId, ballot: Ballot, value: ClaimValue): void {
    const ballots = entryOf(this.#accepted, guest, () => new Map<string, Accepted>());
    const key = `${ballot.n}/${ballot.host}/${ballot.life}`;
    const entry = entryOf(ballots, key, () => ({
      ballot,
      value,
      voters: new Set<VoterId>(),
      era: this.#era,
      chosen: false,
    }));
    if (!sameValue(entry.value, value)) {
      this.#report(
        "CLAIM_FORKED",
        `ballot ${key} of ${guest} carries two values: ${text(entry.value)} and ${text(value)}`,
      );
      return;
    }
    if (entry.chosen || entry.voters.has(voter)) return;
    entry.voters.add(voter);
    this.#checkChosen(guest, entry);
  }

  #checkChosen(guest: GuestId, entry: Accepted): void {
    if (this.majorityConfig(entry.voters) === undefined) return;
    entry.chosen = true;
    this.#choose(guest, entry);
  }

  #choose(guest: GuestId, entry: Accepted): void {
    const before = this.#latest.get(guest);
    const { value, era } = entry;
    // A delayed ACCEPT can complete the majority of an older ballot, which the newer one must have built on.
    if (before !== undefined && isOlder(entry, before)) {
      this.#checkOrder(guest, entry, before);
      return;
    }
    if (before !== undefined) this.#checkOrder(guest, before, entry);
    this.#checkAcrossResets(guest, entry);
    const now = { ballot: entry.ballot, value, era };
    this.#latest.set(guest, now);
    this.#listener.chosen(guest, now, before);
  }

  /** A claim that is first proposed after a reset must outrank all values that were chosen before it. */
  #checkAcrossResets(guest: GuestId, { value, era }: ChosenClaim): void {
    const earlier = [...(this.#accepted.get(guest)?.values() ?? [])].filter((each) => each.era < era);
    if (value.owner === null || guest.includes("/") || earlier.some((each) => sameValue(each.value, value))) return;
    const rival = earlier.find((each) => each.chosen && each.value.epoch >= value.epoch);
    if (rival !== undefined)
      this.#report("EPOCH_FELL", `after a reset, ${guest} has ${text(value)}; before it had ${text(rival.value)}`);
  }

  #checkOrder(guest: GuestId, older: ChosenClaim, newer: ChosenClaim): void {
    if (older.era !== newer.era || this.#isErasedBetween(guest, older.ballot, newer.ballot)) return;
    const [before, { value }] = [older.value, newer];
    if (value.epoch < before.epoch) {
      this.#report("EPOCH_FELL", `the epoch of ${guest} fell from ${before.epoch} to ${value.epoch}`);
    } else if (value.epoch === before.epoch && !sameValue(value, before)) {
      this.#report(
        "CLAIM_FORKED",
        `epoch ${value.epoch} of ${guest} was chosen twice: ${text(before)}, then ${text(value)}`,
      );
    }
  }

  /** Whether `now` takes the guest from an owner that a majority has not fenced, and that has not released it. */
  isRival(guest: GuestId, before: ChosenClaim, now: ChosenClaim): boolean {
    const { owner, inc } = before.value;
    if (owner === null || now.value.owner === null || now.value.owner === owner || before.era !== now.era) return false;
    if (inc <= this.fencedOnDisks(owner) || this.#isErasedBetween(guest, before.ballot, now.ballot)) return false;
    // A claimant may adopt a release from a single voter.
    const isRelease = ({ ballot, value }: Accepted): boolean =>
      value.owner === null && ballot.host === owner && compareBallots(before.ballot, ballot) < 0;
    return ![...(this.#accepted.get(guest)?.values() ?? [])].some(isRelease);
  }

  /** Epochs restart after a tombstone, which a claimant may adopt from a single voter. */
  #isErasedBetween(guest: GuestId, after: Ballot, until: Ballot): boolean {
    for (const { ballot, value } of this.#accepted.get(guest)?.values() ?? [])
      if (isTombstone(value) && compareBallots(after, ballot) < 0 && compareBallots(ballot, until) <= 0) return true;
    return false;
  }
}

export function isTombstone({ epoch }: ClaimValue): boolean {
  return epoch === 0;
}

/** Reimplemented here to keep the oracle independent of the code under test. */
export function compareBallots(a: Ballot, b: Ballot): number {
  if (a.n !== b.n) return a.n - b.n;
  if (a.host !== b.host) return a.host < b.host ? -1 : 1;
  return a.life - b.life;
}

/** Knowing a newer incarnation also fences the older ones. */
export function fencedBy({ fenced, inc }: KnownHost): number {
  return Math.max(fenced, inc - 1);
}

function isOlder(entry: ChosenClaim, before: ChosenClaim): boolean {
  return entry.era === before.era ? compareBallots(entry.ballot, before.ballot) < 0 : entry.era < before.era;
}

function sameValue(a: ClaimValue, b: ClaimValue): boolean {
  return a.owner === b.owner && a.inc === b.inc && a.epoch === b.epoch && runOf(a) === runOf(b);
}

function runOf({ runId }: ClaimValue): string {
  return runId.split("\t", 1)[0] ?? "";
}

function text(value: ClaimValue): string {
  return value.owner === null
    ? `released (epoch ${value.epoch})`
    : `${value.owner} inc ${value.inc} epoch ${value.epoch}`;
}
