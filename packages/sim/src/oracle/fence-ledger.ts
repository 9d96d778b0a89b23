import type { HostId, VoterId } from "@berth/claims";
import { entryOf } from "../time/map-entry.ts";

/**
 * Tracks which incarnations a majority of disks has fenced.
 *
 * The oracle has two ledgers. In the first, a fence counts as soon as it is on disk, because a host that learns of it
 * rightly stops its guests. In the second, it counts once it *takes effect*: immediately for a voter's own fence, and
 * after the quarantine for a fence copied to a new voter set, because the host's lease from the previous set may last
 * until then.
 */
export class FenceLedger {
  #fences = new Map<HostId, Map<VoterId, number>>();
  #byMajority = new Map<HostId, number>();
  #isMajority: (voters: ReadonlySet<VoterId>) => boolean;
  #onMajority: (host: HostId, inc: number) => void;

  constructor(isMajority: (voters: ReadonlySet<VoterId>) => boolean, onMajority: (host: HostId, inc: number) => void) {
    this.#isMajority = isMajority;
    this.#onMajority = onMajority;
  }

  fencedInc(host: HostId): number {
    return this.#byMajority.get(host) ?? 0;
  }

  fencedAnywhere(host: HostId): number {
    return Math.max(0, ...(this.#fences.get(host)?.values() ?? []));
  }

  note(voter: VoterId, host: HostId, inc: number): void {
    if (inc === 0) return;
    const voters = entryOf(this.#fences, host, () => new Map<VoterId, number>());
    if ((voters.get(voter) ?? 0) >= inc) return;
    voters.set(voter, inc);
    this.#evaluate(host, voters);
  }

  /** Reevaluates all fences after a new configuration becomes known, in which other sets of voters form a majority. */
  evaluateAll(): void {
    for (const [host, voters] of this.#fences) this.#evaluate(host, voters);
  }

  #evaluate(host: HostId, voters: ReadonlyMap<VoterId, number>): void {
    const highest = this.fencedInc(host);
    for (const inc of new Set(voters.values())) {
      if (inc <= highest) continue;
      const agree = new Set([...voters].filter(([, level]) => level >= inc).map(([id]) => id));
      if (!this.#isMajority(agree)) continue;
      this.#byMajority.set(host, Math.max(this.fencedInc(host), inc));
      this.#onMajority(host, inc);
    }
  }
}
