/**
 * Computes from when a majority of voters would fence a host. Each voter lists the late hosts in its RENEW replies; the
 * latest list of each voter is kept and combined into one time per host.
 */

import { majority, reachedByMajority } from "../base/quorum.ts";
import type { Now } from "../base/time.ts";
import type { HostId, VoterId } from "../base/types.ts";
import type { LateHost } from "../formats/messages.ts";

export class OverdueHosts {
  /** By voter and host: from when (boot time) the voter would fence the incarnation. */
  readonly #byVoter = new Map<VoterId, Map<HostId, LateEntry>>();
  /** By voter: the hosts that it would already have fenced at its first reply in this agent run. */
  readonly #goneAtFirst = new Map<VoterId, ReadonlySet<HostId>>();

  /** Replaces a voter's list of late hosts, and returns the hosts whose entry changed. */
  learn(voter: VoterId, late: readonly LateHost[], now: Now): ReadonlySet<HostId> {
    if (!this.#goneAtFirst.has(voter))
      this.#goneAtFirst.set(voter, new Set(late.filter((l) => l.remainingMs === 0).map(({ host }) => host)));
    const before = this.#byVoter.get(voter);
    if (late.length === 0 && (before === undefined || before.size === 0)) return noHost;
    const list = new Map<HostId, LateEntry>();
    for (const entry of late)
      list.set(entry.host, { inc: entry.inc, fromMs: fromMs(entry, before?.get(entry.host), now) });
    this.#byVoter.set(voter, list);
    return differing(before ?? new Map(), list);
  }

  correct(voter: VoterId, late: LateHost, now: Now): void {
    const list = this.#byVoter.get(voter) ?? new Map<HostId, LateEntry>();
    list.set(late.host, { inc: late.inc, fromMs: fromMs(late, list.get(late.host), now) });
    this.#byVoter.set(voter, list);
  }

  /**
   * Returns from when (boot time) a majority of `voters` would fence `host` at incarnation `inc`; infinity if too few
   * report it as late. An incarnation older than the one that a voter knows has already ended.
   *
   * A voter that was away when the incarnation began lists an older one, and would fence the new one too, because it
   * tracks leases per host. Such a voter counts, but only together with and no earlier than a voter that knows the
   * incarnation, since its report may predate the incarnation.
   */
  fenceableFromMs(voters: readonly VoterId[], host: HostId, inc: number): number {
    const timesMs: number[] = [];
    let knownFromMs = Number.POSITIVE_INFINITY;
    for (const voter of voters) {
      const late = this.#byVoter.get(voter)?.get(host);
      if (late === undefined) continue;
      const lateFromMs = late.inc > inc ? 0 : late.fromMs;
      timesMs.push(lateFromMs);
      if (late.inc >= inc) knownFromMs = Math.min(knownFromMs, lateFromMs);
    }
    return Math.max(knownFromMs, reachedByMajority(voters.length, timesMs));
  }

  /**
   * If some voter that knows the incarnation would fence it now, returns the voters that do not list the host. They
   * either still grant it a lease or have never seen it.
   */
  silentOn(voters: readonly VoterId[], host: HostId, inc: number, now: Now): readonly VoterId[] {
    const entryAt = (voter: VoterId) => this.#byVoter.get(voter)?.get(host);
    const isGone = voters
      .map(entryAt)
      .some((late) => late !== undefined && late.inc >= inc && late.fromMs <= now.bootMs);
    return isGone ? voters.filter((voter) => entryAt(voter) === undefined) : [];
  }

  /** A majority of `voters` would have fenced the host at their first reply, so it was gone before this agent run. */
  wasGone(voters: readonly VoterId[], host: HostId): boolean {
    const sure = voters.filter((voter) => this.#goneAtFirst.get(voter)?.has(host) === true);
    return sure.length >= majority(voters.length);
  }

  forget(): void {
    this.#byVoter.clear();
  }
}

interface LateEntry {
  readonly inc: number;
  readonly fromMs: number;
}

const noHost: ReadonlySet<HostId> = new Set();

function differing(before: ReadonlyMap<HostId, LateEntry>, now: ReadonlyMap<HostId, LateEntry>): ReadonlySet<HostId> {
  const hosts = new Set<HostId>();
  for (const host of before.keys()) if (!now.has(host)) hosts.add(host);
  for (const [host, { inc, fromMs }] of now) {
    const earlier = before.get(host);
    if (earlier?.inc !== inc || earlier.fromMs !== fromMs) hosts.add(host);
  }
  return hosts;
}

/** A time that has already passed is kept, so that waits that count from it do not restart with every reply. */
function fromMs(late: LateHost, before: LateEntry | undefined, now: Now): number {
  const passed = before !== undefined && before.inc === late.inc && before.fromMs <= now.bootMs;
  return passed && late.remainingMs === 0 ? before.fromMs : now.bootMs + late.remainingMs;
}
