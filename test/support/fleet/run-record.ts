/** All times are milliseconds on the machine's monotonic clock, which all processes share. */

/** An interval in which a guest executed on one host without a gap, from its first tick to its last. */
export interface Span {
  readonly host: string;
  readonly guest: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly ticks: number;
  /** Whether the guest was still executing when the record was taken. */
  readonly open: boolean;
}

/** The lifetime of a guest's hypervisor process, executing or paused. `closeMs` is absent until it exits. */
export interface ProcessLife {
  readonly host: string;
  readonly guest: string;
  readonly openMs: number;
  readonly closeMs?: number;
}

export interface LifecycleRecord {
  readonly host: string;
  readonly guest: string;
  readonly event: string;
  readonly detail: string;
  readonly atMs: number;
}

export interface RunRecord {
  readonly nowMs: number;
  readonly spans: readonly Span[];
  readonly processes: readonly ProcessLife[];
  readonly events: readonly LifecycleRecord[];
  /** The recorder's maximum event loop lag. No tick's timestamp is off by more than this plus one tick interval. */
  readonly lagMaxMs: number;
}

export interface Overlap {
  readonly guest: string;
  readonly hosts: readonly [string, string];
  readonly fromMs: number;
  readonly ms: number;
}

export function overlapsOf(spans: readonly Span[], sinceMs = 0): readonly Overlap[] {
  const overlaps: Overlap[] = [];
  const ordered = [...spans].sort((a, b) => a.fromMs - b.fromMs);
  ordered.forEach((first, index) => {
    for (const second of ordered.slice(index + 1)) {
      if (second.fromMs > first.toMs) break;
      if (second.guest !== first.guest || second.host === first.host) continue;
      const fromMs = Math.max(second.fromMs, sinceMs);
      const ms = Math.min(first.toMs, second.toMs) - fromMs;
      if (ms >= 0) overlaps.push({ guest: first.guest, hosts: [first.host, second.host], fromMs, ms });
    }
  });
  return overlaps;
}

export function overlapMs(spans: readonly Span[], sinceMs = 0): number {
  return overlapsOf(spans, sinceMs).reduce((sum, { ms }) => sum + ms, 0);
}

/** A guest that stopped executing on one host and then began on another. */
export interface HandOver {
  readonly guest: string;
  readonly from: string;
  readonly to: string;
  /** Time of the last tick on the old host. `firstMs` is that of the first tick on the new host. */
  readonly lastMs: number;
  readonly firstMs: number;
}

export function handOversOf(spans: readonly Span[]): readonly HandOver[] {
  const handOvers: HandOver[] = [];
  for (const own of byGuest(spans)) {
    own.sort((a, b) => a.fromMs - b.fromMs);
    own.forEach((second, index) => {
      const first = own[index - 1];
      if (first === undefined || first.host === second.host) return;
      const { guest } = second;
      handOvers.push({ guest, from: first.host, to: second.host, lastMs: first.toMs, firstMs: second.fromMs });
    });
  }
  return handOvers.sort((a, b) => a.firstMs - b.firstMs);
}

/** Returns the intervals in which a guest stopped executing and then resumed on the same host. */
export function pausesOf(spans: readonly Span[], sinceMs = 0): readonly { guest: string; host: string; ms: number }[] {
  return byGuest(spans).flatMap((own) => {
    own.sort((a, b) => a.fromMs - b.fromMs);
    return own.flatMap((second, index) => {
      const first = own[index - 1];
      if (first === undefined || first.host !== second.host || second.fromMs < sinceMs) return [];
      return [{ guest: second.guest, host: second.host, ms: second.fromMs - first.toMs }];
    });
  });
}

function byGuest(spans: readonly Span[]): Span[][] {
  return [...new Set(spans.map(({ guest }) => guest))].map((guest) => spans.filter((span) => span.guest === guest));
}

export function executingOn(record: RunRecord, guest: string): readonly string[] {
  return [...new Set(record.spans.filter((s) => s.guest === guest && s.open).map(({ host }) => host))].sort();
}

/** Hosts on which a guest has a hypervisor process at the end of the record, executing or not. */
export function presentOn(record: RunRecord, guest: string): readonly string[] {
  const living = record.processes.filter((lifetime) => lifetime.guest === guest && lifetime.closeMs === undefined);
  return [...new Set(living.map(({ host }) => host))].sort();
}

/**
 * Returns the time from `sinceMs` until the guest executed on exactly one host and stayed so. Returns 0 if that was
 * true throughout, and undefined if it is not true at the end of the record.
 */
export function timeToExactlyOne(record: RunRecord, guest: string, sinceMs: number): number | undefined {
  if (executingOn(record, guest).length !== 1) return undefined;
  const own = record.spans.filter((span) => span.guest === guest && (span.open || span.toMs >= sinceMs));
  const executes = (atMs: number) =>
    new Set(own.filter((s) => s.fromMs <= atMs && (s.open || s.toMs >= atMs)).map(({ host }) => host)).size;
  const bounds = own.flatMap((s) => (s.open ? [s.fromMs] : [s.fromMs, s.toMs])).filter((ms) => ms > sinceMs);
  const boundaries = [...new Set([sinceMs, ...bounds])].sort((a, b) => a - b);
  // Walk backward through the intervals between span boundaries for as long as exactly one copy executes.
  let settledMs = boundaries.at(-1) ?? sinceMs;
  for (let index = boundaries.length - 1; index >= 0; index -= 1) {
    const at = boundaries[index] ?? sinceMs;
    const next = boundaries[index + 1] ?? record.nowMs;
    if (executes((at + next) / 2) !== 1) break;
    settledMs = at;
  }
  return settledMs - sinceMs;
}

/** Returns the sorted delays, in milliseconds, between a guest's ticks stopping or resuming and libvirt's event. */
export function eventLateness(record: RunRecord): { readonly suspended: number[]; readonly resumed: number[] } {
  const near = (event: LifecycleRecord, timeOf: (span: Span) => number) => {
    const distances = record.spans
      .filter((span) => span.host === event.host && span.guest === event.guest)
      .map((span) => event.atMs - timeOf(span));
    return distances.sort((a, b) => Math.abs(a) - Math.abs(b))[0];
  };
  const lateness = (name: string, timeOf: (span: Span) => number) =>
    record.events
      .filter(({ event }) => event === name)
      .flatMap((event) => near(event, timeOf) ?? [])
      .filter((ms) => Math.abs(ms) < 1_000)
      .sort((a, b) => a - b);
  return {
    suspended: lateness("suspended", ({ toMs, open }) => (open ? Number.NEGATIVE_INFINITY : toMs)),
    resumed: lateness("resumed", ({ fromMs }) => fromMs),
  };
}

/** Value at `share` (0 to 1) of sorted numbers. */
export function quantile(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN;
}
