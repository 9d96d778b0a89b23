/**
 * Decides what each `PEER_DOWN` shows. A host that is cut off logs the loss of every peer, so one host's log does not
 * show who failed. A peer is blamed only if it was fenced or has crashed, or if the side with the quorum lost it.
 */
import type { LostPart, TimelineEntry } from "./causes.ts";

export interface FleetShape {
  readonly members: readonly string[];
  readonly voters: readonly string[];
  /** T_fence. Every host notices a failure within this time. */
  readonly fenceMs: number;
}

/** The time during which the host `by` did not reach the host `host`. */
interface Loss {
  readonly by: string;
  readonly host: string;
  readonly ms: number;
  untilMs: number;
}

/** Losses that begin at most this far apart have one cause. */
export function sameFailureMs({ fenceMs }: FleetShape): number {
  return Math.max(5_000, fenceMs);
}

/**
 * Sets `lost` on the losses and returns of peers. Omits those that only mirror a failure of their reporter.
 * @param entries oldest first
 */
export function attributed(entries: readonly TimelineEntry[], fleet: FleetShape): readonly TimelineEntry[] {
  const losses = new Losses(entries, fleet);
  const verdicts = new Map<Loss, Pick<TimelineEntry, "lost" | "isBrief"> | undefined>();
  const result: TimelineEntry[] = [];
  for (const entry of entries) {
    const loss = losses.byEntry.get(entry);
    if (loss === undefined) {
      // An agent that starts logs each peer as up, although none of them was away.
      if (entry.code !== "PEER_UP" || losses.isLostAt(entry.host ?? "", entry.ms)) result.push(entry);
      continue;
    }
    if (entry.code === "agent-stopped") verdicts.set(loss, { lost: "host" });
    else if (entry.code === "PEER_DOWN") verdicts.set(loss, losses.verdict(loss));
    const verdict = verdicts.get(loss);
    if (verdict !== undefined) result.push({ ...entry, ...verdict });
  }
  return result;
}

type ByHost<Value> = Map<string, Value>;

class Losses {
  /** Has the entry that begins a loss, and the one that ends it. */
  readonly byEntry = new Map<TimelineEntry, Loss>();
  readonly #fleet: FleetShape;
  readonly #windowMs: number;
  /** By the lost host and then by the reporter, oldest first. */
  readonly #lists: ByHost<ByHost<Loss[]>> = new Map();
  /** The losses that a fence, or the report of a crash, has followed. */
  readonly #fenced = new Set<Loss>();
  readonly #crashed = new Set<Loss>();

  constructor(entries: readonly TimelineEntry[], fleet: FleetShape) {
    this.#fleet = fleet;
    this.#windowMs = sameFailureMs(fleet);
    const open = new Map<string, Loss>();
    for (const entry of entries) {
      const { code, by, host = "", ms } = entry;
      if (code === "PEER_DOWN" || code === "agent-stopped" || code === "PEER_UP") {
        const key = `${by} ${host}`;
        const before = open.get(key);
        if (before !== undefined) before.untilMs = Math.min(before.untilMs, ms);
        open.delete(key);
        const loss = code === "PEER_UP" ? before : this.#add({ by, host, ms, untilMs: Number.POSITIVE_INFINITY });
        if (loss === undefined) continue;
        this.byEntry.set(entry, loss);
        if (code !== "PEER_UP") open.set(key, loss);
      } else if (code === "LIFE_BEGINS") {
        for (const loss of open.values()) if (loss.by === by) loss.untilMs = Math.min(loss.untilMs, ms);
      } else if (code === "HOST_FENCED") this.#explain(host, ms, this.#fenced);
      else if (code === "UNCLEAN_STOP") this.#explain(by, ms, this.#crashed);
    }
  }

  /** Undefined if the reporter is the host that failed. */
  verdict(loss: Loss): Pick<TimelineEntry, "lost" | "isBrief"> | undefined {
    const reverse = this.#reverse(loss);
    // A host that has logged the loss too was alive then, so its crash came later.
    if (this.#fenced.has(loss) || (reverse === undefined && this.#crashed.has(loss))) return { lost: "host" };
    if (reverse !== undefined && this.#fenced.has(reverse)) return undefined;
    const lost = this.#lostPart(loss, reverse);
    return lost && { lost, isBrief: this.#isBrief(loss) };
  }

  isLostAt(host: string, ms: number): boolean {
    return this.#at(host, ms).length > 0;
  }

  #lostPart(loss: Loss, reverse: Loss | undefined): LostPart | undefined {
    const { by, host, ms } = loss;
    if (!this.#hasQuorum(loss)) {
      const isBlamed = [...this.#at(by, ms), ...(reverse ? [reverse] : [])].some((other) => this.#hasQuorum(other));
      return isBlamed ? undefined : "quorum";
    }
    if (reverse !== undefined) return this.#hasQuorum(reverse) ? "link" : "host";
    const others = this.#fleet.members.filter((other) => other !== by && other !== host && !this.#find(by, other, ms));
    return others.length === 0 || others.some((other) => this.#find(other, host, ms)) ? "host" : "link";
  }

  /** Whether the reporter still reached a majority of the voters. */
  #hasQuorum({ by, ms }: Loss): boolean {
    const { voters } = this.#fleet;
    const lost = voters.filter((voter) => this.#find(by, voter, ms));
    return lost.length === 0 || 2 * lost.length < voters.length;
  }

  #isBrief({ ms, untilMs }: Loss): boolean {
    return untilMs - ms < this.#windowMs;
  }

  /** The same loss as the other host logged it. A host that was frozen logs it briefly, and only when it returns. */
  #reverse(loss: Loss): Loss | undefined {
    const list = this.#lists.get(loss.by)?.get(loss.host) ?? [];
    const next = countUpTo(list, loss.ms);
    const overlapping = list.slice(Math.max(0, next - 1), next + 1).filter((other) => {
      const slackMs = this.#isBrief(loss) || this.#isBrief(other) ? this.#windowMs : 0;
      return other.ms <= loss.untilMs + slackMs && loss.ms <= other.untilMs + slackMs;
    });
    return overlapping.sort((a, b) => Math.abs(a.ms - loss.ms) - Math.abs(b.ms - loss.ms))[0];
  }

  /** The loss of `host` by `by` that lasts at this time, or begins about then. */
  #find(by: string, host: string, ms: number): Loss | undefined {
    const list = this.#lists.get(host)?.get(by) ?? [];
    const loss = list[countUpTo(list, ms + this.#windowMs) - 1];
    return loss !== undefined && (loss.untilMs >= ms || loss.ms >= ms - this.#windowMs) ? loss : undefined;
  }

  #at(host: string, ms: number): readonly Loss[] {
    return [...(this.#lists.get(host)?.keys() ?? [])].flatMap((by) => this.#find(by, host, ms) ?? []);
  }

  #add(loss: Loss): Loss {
    const byReporter: ByHost<Loss[]> = this.#lists.get(loss.host) ?? new Map();
    const list = byReporter.get(loss.by) ?? [];
    list.push(loss);
    this.#lists.set(loss.host, byReporter.set(loss.by, list));
    return loss;
  }

  /** Evidence against a host explains only its latest failure, and not a link to it that broke earlier. */
  #explain(host: string, ms: number, explained: Set<Loss>): void {
    const lasting = this.#at(host, ms);
    const latestMs = Math.max(...lasting.map((loss) => loss.ms));
    for (const loss of lasting) if (loss.ms >= latestMs - this.#windowMs) explained.add(loss);
  }
}

/** The number of losses that begin no later than `ms`. A flapping link has thousands, so this is a binary search. */
function countUpTo(losses: readonly Loss[], ms: number): number {
  let [low, high] = [0, losses.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((losses[middle]?.ms ?? ms) <= ms) low = middle + 1;
    else high = middle;
  }
  return low;
}
