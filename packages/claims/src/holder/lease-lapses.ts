/**
 * Proves that another host's lease has lapsed, without fencing that host (protocol, step 25).
 *
 * One reply proves nothing, because voters answer at different times and the host may renew in between. But a voter
 * whose grant has expired has granted nothing for D_A. So two such replies that are less than D_A apart show that it
 * had no grant at any time between them. Where these intervals of a majority overlap, the host had no lease, and its
 * dead-man had stopped everything.
 */
import { reachedByMajority } from "../base/quorum.ts";
import { holderElapsedMs, type Now } from "../base/time.ts";
import type { Configuration, HostId, VoterId } from "../base/types.ts";
import type { RenewReply } from "../formats/messages.ts";
import type { Rules } from "../rules/rules.ts";

/** On this host's clocks, from the arrival of the first reply until the request for the last one was sent. */
interface Expired {
  readonly fromMs: number;
  readonly until: Now;
}

export class LeaseLapses {
  readonly #rules: Rules;
  readonly #expired = new Map<VoterId, ReadonlyMap<HostId, Expired>>();
  /** For each host: its latest lapse, and for how long a majority had been without a grant by then. */
  readonly #lapses = new Map<HostId, { readonly atMs: number; readonly forMs: number }>();

  constructor(rules: Rules) {
    this.#rules = rules;
  }

  /** Returns the latest boot time at which the host is known to have had no grant for at least `forMs`. */
  lapsedMs(host: HostId, forMs = 0): number {
    const lapse = this.#lapses.get(host);
    return lapse !== undefined && lapse.forMs >= forMs ? lapse.atMs : Number.NEGATIVE_INFINITY;
  }

  learn({ voter, late }: RenewReply, sentAt: Now, { voters, profile }: Configuration, now: Now): void {
    const before = this.#expired.get(voter);
    if (late.length === 0 && before === undefined) return;
    const expired = new Map<HostId, Expired>();
    for (const { host, remainingMs } of late) {
      if (remainingMs > 0) continue;
      const last = before?.get(host);
      // T_fence is shorter than D_A by much more than the clocks can drift.
      const continues = last !== undefined && holderElapsedMs(last.until, now) < profile.fenceMs;
      expired.set(host, { fromMs: continues ? last.fromMs : now.bootMs, until: sentAt });
    }
    if (expired.size === 0) this.#expired.delete(voter);
    else this.#expired.set(voter, expired);
    const ids = voters.map((each) => each.voter);
    for (const host of expired.keys()) this.#review(host, ids);
  }

  /** The voters of a new configuration begin with a quarantine, so none of their intervals continues an earlier one. */
  onConfigChange(): void {
    this.#expired.clear();
  }

  #review(host: HostId, voters: readonly VoterId[]): void {
    const covers = (voter: VoterId, atMs: number) => {
      const interval = this.#expired.get(voter)?.get(host);
      return interval !== undefined && interval.fromMs < atMs && atMs <= interval.until.bootMs;
    };
    for (const voter of voters) {
      const atMs = this.#expired.get(voter)?.get(host)?.until.bootMs;
      if (atMs === undefined || atMs <= this.lapsedMs(host)) continue;
      const witnesses = voters.filter((each) => covers(each, atMs));
      if (!this.#rules.isQuorum(voters, witnesses)) continue;
      const beginnings = witnesses.map((each) => this.#expired.get(each)?.get(host)?.fromMs ?? atMs);
      this.#lapses.set(host, { atMs, forMs: Math.max(0, atMs - reachedByMajority(voters.length, beginnings)) });
    }
  }
}
