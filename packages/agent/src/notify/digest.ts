/**
 * Decides when one receiver gets a message, and what is in it. This is pure: views and the time go in.
 *
 * Every host that has the receiver prepares the same news, and waits by its rank. The host that delivers a message
 * raises the marks, which the hosts exchange, and the others then have nothing left to send. So the message also goes
 * out if the first host dies, and once on each side of a partition.
 */

import type { FindingRule } from "../status/findings/finding.ts";
import { findingRules } from "../status/findings/findings.ts";
import { isIncident } from "../status/incidents/incidents.ts";
import type { Outage, TimelineEntry } from "../status/incidents/outages.ts";
import type { FindingItem } from "../status/items/status-items.ts";

/**
 * Counters that only grow. For an event log, a mark is the last id that was reported. For a finding, it counts the
 * starts and ends that were reported, so it is odd while the receiver takes the finding to be open.
 */
export type Marks = readonly (readonly [string, number])[];

export interface DigestState {
  readonly marks: Marks;
  /** The findings that were open when this host last settled its view. */
  readonly open: readonly string[];
}

export interface FleetView {
  readonly self: string;
  readonly findings: readonly FindingItem[];
  /** Newest first. */
  readonly outages: readonly Outage[];
  /** Names the log of an entry. A reinstalled host has a new one. */
  readonly logOf: (entry: TimelineEntry) => string;
  /** Set while a planned reboot explains the findings that can wait. */
  readonly isInMaintenance: boolean;
  /** How long the fleet must be quiet before a message is complete. */
  readonly quietMs: number;
  readonly wallClockMs: number;
}

export interface News {
  readonly outages: readonly Outage[];
  readonly started: readonly FindingItem[];
  readonly cleared: readonly { readonly code: string; readonly title: string }[];
  /** Findings have ended, and nothing urgent is new. A host that returns brings its standing findings back. */
  readonly isAllClear?: boolean;
  /** The state after the delivery. */
  readonly next: DigestState;
}

/** A fleet that never gets quiet is reported at this interval. */
const collectMaxMs = 120_000;
/** Longer than a delivery may take. */
const rankMs = 25_000;
/** A further guest counts as a new start of an urgent finding, up to this many. */
const guestsMax = 20;
const rules: Readonly<Record<string, FindingRule>> = findingRules;

export class Digest {
  readonly #marks: Map<string, number>;
  #open: ReadonlySet<string>;
  #pending: { readonly sinceMs: number; readonly changedMs: number; readonly summary: string } | undefined;

  constructor({ marks, open }: DigestState = { marks: [], open: [] }) {
    this.#marks = new Map(marks);
    this.#open = new Set(open);
  }

  get state(): DigestState {
    return { marks: [...this.#marks], open: [...this.#open] };
  }

  get isCollecting(): boolean {
    return this.#pending !== undefined;
  }

  /** Takes the marks of a host that has delivered something. The wait for that host then begins again. */
  merge(marks: Marks): void {
    for (const [key, mark] of marks) {
      if (mark <= this.#mark(key)) continue;
      this.#marks.set(key, mark);
      this.#pending = undefined;
    }
  }

  /** Drops the marks of guests that no longer exist. */
  retain(hasGuest: (guest: string) => boolean): void {
    for (const key of this.#marks.keys()) {
      const [, , guest] = key.split("\n");
      if (guest !== undefined && !hasGuest(guest)) this.#marks.delete(key);
    }
  }

  delivered({ next }: Pick<News, "next">): void {
    this.merge(next.marks);
    this.#open = new Set(next.open);
    this.#pending = undefined;
  }

  /** @param rank the number of reachable hosts with this receiver that come before this one */
  poll(view: FleetView, rank: number, nowMs: number): News | undefined {
    const open = this.#openFindings(view);
    const changed = [...new Set([...open.keys(), ...this.#open])].filter(
      (key) => open.has(key) !== this.#open.has(key),
    );
    const isNew = (entry: TimelineEntry) => (entry.id ?? 0) > this.#mark(view.logOf(entry));
    const unreported = view.outages.filter(({ entries }) => entries.some(isNew));
    const incidents = unreported.filter((outage) => isIncident({ entries: outage.entries.filter(isNew) }));
    if (changed.length + incidents.length === 0) {
      this.#pending = undefined;
      return undefined;
    }
    const summary = JSON.stringify([changed, unreported.map(({ endMs }) => endMs)]);
    if (this.#pending?.summary !== summary)
      this.#pending = { sinceMs: this.#pending?.sinceMs ?? nowMs, changedMs: nowMs, summary };
    const { sinceMs, changedMs } = this.#pending;
    const untold = changed.filter((key) => open.has(key) !== (this.#mark(key) % 2 === 1));
    const started = [...new Set(untold.flatMap((key) => open.get(key) ?? []))];
    // The hosts may be off before the fleet gets quiet.
    const isUrgent = started.some(({ code }) => code === "FLEET_SHUTDOWN");
    const dueMs = isUrgent ? sinceMs : Math.min(changedMs + view.quietMs, sinceMs + collectMaxMs);
    const cleared = untold.flatMap((key) => (open.has(key) ? [] : clearedFinding(key)));
    const hasNews = incidents.length + started.length + cleared.length > 0;
    // A change that another host has reported needs no wait: if that host died, nobody would report its reversal.
    const isTold = untold.length + incidents.length === 0;
    if (!isTold && nowMs < dueMs + Math.ceil(Math.log2(rank + 1)) * rankMs) return undefined;
    const recentMs = view.wallClockMs - (nowMs - sinceMs) - view.quietMs;
    const outages = hasNews
      ? unreported.filter((outage) => incidents.includes(outage) || outage.endMs >= recentMs)
      : [];
    const marks: Marks = [
      ...untold.map((key) => [key, this.#mark(key) + 1] as const),
      ...outages.flatMap(({ entries }) => entries.map((entry) => [view.logOf(entry), entry.id ?? 0] as const)),
    ];
    // A host that returns reports the crash and the lost lease that its absence has already shown.
    const isFault = (entry: TimelineEntry) => isNew(entry) && !/^(UNCLEAN_STOP|LEASE_LOST)$/.test(entry.code);
    const isAllClear =
      !isUrgent &&
      cleared.length > 0 &&
      started.every(({ level }) => level !== "now") &&
      !incidents.some(({ entries }) => isIncident({ entries: entries.filter(isFault) }));
    const news = {
      outages: outages.toReversed(),
      started,
      cleared,
      isAllClear,
      next: { marks, open: [...open.keys()] },
    };
    if (hasNews) return news;
    this.delivered(news);
    return undefined;
  }

  #mark(key: string): number {
    return this.#marks.get(key) ?? 0;
  }

  /** A key has up to three lines: the code, the host if the finding is about that host only, and a guest. */
  #openFindings({ findings, self, isInMaintenance }: FleetView): ReadonlyMap<string, FindingItem> {
    const open = new Map<string, FindingItem>();
    for (const finding of findings.filter(({ needs_look, code }) => needs_look || code === "STORE_NEARLY_FULL")) {
      const { code, level, guests } = finding;
      const key = `${code}\n${rules[code]?.alert?.of === "host" ? self : ""}`;
      const isExpected = level === "itself" || (isInMaintenance && level !== "now");
      if (isExpected && !this.#open.has(key)) continue;
      open.set(key, finding);
      if (level === "now") for (const guest of guests.slice(0, guestsMax)) open.set(`${key}\n${guest}`, finding);
    }
    return open;
  }
}

function clearedFinding(key: string): News["cleared"] {
  const [code = "", , guest] = key.split("\n");
  return guest === undefined ? [{ code, title: rules[code]?.title ?? code }] : [];
}
