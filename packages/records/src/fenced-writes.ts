/**
 * Decides whether a storage fence has broken the writes of a pinned guest. A fence cuts off a whole host, and a pinned
 * guest outlives it with locks or sessions that may be void. No kind of fence reports whom it has hit, so the evidence
 * is the same for all: the host was fenced, a disk's requests have failed since, and none has succeeded afterward.
 */

/** The hypervisor's totals for one disk's writes, or for its flushes: with a cache, only the flushes may fail. */
export interface RequestCount {
  readonly name: string;
  readonly done: number;
  readonly failed: number;
  /** An error other than a lack of space has paused the guest. Such a request is retried, and is not counted. */
  readonly isStopped: boolean;
}

interface RequestHistory extends RequestCount {
  /** No request has shown yet that the last fence spared the disk. */
  readonly isExposed: boolean;
  /** When the first and the latest failure since the last success were seen. */
  readonly failures?: { readonly firstMs: number; readonly lastMs: number } | undefined;
  /** Since when the guest has been paused although its host reaches the storage. */
  readonly stoppedMs?: number | undefined;
}

/** Stored until the host reboots, so its field names are fixed. Times are boot times. */
export interface WriteHistory {
  readonly inc: number;
  /** When the host last learned that it may have been fenced. */
  readonly fencedMs?: number | undefined;
  readonly sampledMs?: number | undefined;
  readonly requests: readonly RequestHistory[];
}

export interface WriteSample {
  readonly nowMs: number;
  readonly inc: number;
  readonly isLeased: boolean;
  readonly reachesStorage: boolean;
  readonly counts: readonly RequestCount[];
}

/** A fence that began before its target returned ends within this time. */
const lateFenceMs = 60_000;
/** A host that has its lease again restores its own access to SCSI storage within this time. */
const recoveryMs = 30_000;
/** A paused guest loses no write, so it also gets the time for a further resume. */
const stoppedRecoveryMs = 70_000;
/** Without a lease the fence is only suspected, so writes must keep failing for this long. */
const suspicionMs = 10_000;

export function afterFence(history: WriteHistory, nowMs: number): WriteHistory {
  return { ...history, fencedMs: nowMs, requests: history.requests.map((each) => ({ ...each, isExposed: true })) };
}

export function isExposed({ requests }: WriteHistory): boolean {
  return requests.some((each) => each.isExposed);
}

/** Whether requests have failed since a fence or a suspected one, and none has succeeded afterward. */
export function isFailing({ requests }: WriteHistory): boolean {
  return requests.some(({ failures, stoppedMs }) => failures !== undefined || stoppedMs !== undefined);
}

export function afterSample(earlier: WriteHistory, sample: WriteSample): WriteHistory {
  const { nowMs, inc, isLeased, reachesStorage, counts } = sample;
  const { fencedMs, sampledMs, requests } = inc > earlier.inc ? afterFence(earlier, nowMs) : earlier;
  const isFenceOver = fencedMs === undefined || (sampledMs ?? 0) >= fencedMs + lateFenceMs;
  const next = counts.map((count): RequestHistory => {
    const last = requests.find(({ name }) => name === count.name);
    const [hasSucceeded, hasFailed] = [count.done > (last?.done ?? 0), count.failed > (last?.failed ?? 0)];
    const isSpared = isFenceOver && hasSucceeded && !hasFailed && !count.isStopped;
    const isExposed = (last?.isExposed ?? !isFenceOver) && !isSpared;
    if (isLeased && !isExposed) return { ...count, isExposed };
    const lasting = hasSucceeded ? undefined : last?.failures;
    return {
      ...count,
      isExposed,
      failures: hasFailed ? { firstMs: lasting?.firstMs ?? nowMs, lastMs: nowMs } : lasting,
      stoppedMs: count.isStopped && isLeased && reachesStorage ? (last?.stoppedMs ?? nowMs) : undefined,
    };
  });
  return { inc, fencedMs, sampledMs: nowMs, requests: next };
}

/** A start needs a lease, so without one the guest is only paused. That can be undone if no fence has run. */
export function remedyOf(
  { fencedMs = 0, requests }: WriteHistory,
  { nowMs, isLeased }: Pick<WriteSample, "nowMs" | "isLeased">,
): "pause" | "restart" | undefined {
  const keepsFailing = ({ failures }: RequestHistory) => failures && failures.lastMs - failures.firstMs >= suspicionMs;
  if (!isLeased) return requests.some(keepsFailing) ? "pause" : undefined;
  const hasLasted = (sinceMs: number | undefined, forMs: number) =>
    sinceMs !== undefined && nowMs >= Math.max(sinceMs, fencedMs) + forMs;
  const isBroken = ({ failures, stoppedMs }: RequestHistory) =>
    hasLasted(failures?.firstMs, recoveryMs) || hasLasted(stoppedMs, stoppedRecoveryMs);
  return requests.some(isBroken) ? "restart" : undefined;
}
