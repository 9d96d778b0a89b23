/** Derives from the guests' own ticks what an event cost them, and judges it. */
import { executingOn, overlapsOf, type RunRecord } from "../support/fleet/run-record.ts";
import { sum } from "./plateau.ts";

const losses = ["nothing", "pause", "reboot", "stays off"] as const;
export type Loss = (typeof losses)[number];

export interface Cost {
  readonly loss: Loss;
  /** The time without execution on any host. */
  readonly stoppedMs: number;
  /** The time of execution on two hosts. Undefined if the copies never overlapped. */
  readonly twiceMs: number | undefined;
}

/** A busy machine also delays ticks, so a shorter gap counts only together with a suspend or a reboot. */
const stallMs = 1_000;

export function costOf(record: RunRecord, guest: string, sinceMs: number): Cost {
  const own = <Item extends { readonly guest: string }>(all: readonly Item[]) =>
    all.filter((item) => item.guest === guest);
  const spans = own(record.spans).sort((a, b) => a.fromMs - b.fromMs);
  const isExecuting = executingOn(record, guest).length > 0;
  const gaps: number[] = [];
  let lastMs = sinceMs;
  for (const { fromMs, toMs } of spans) {
    if (fromMs > lastMs) gaps.push(fromMs - lastMs);
    lastMs = Math.max(lastMs, toMs);
  }
  if (!isExecuting) gaps.push(record.nowMs - lastMs);
  const hasEnded = own(record.processes).some(({ openMs, closeMs = 0 }) => openMs <= sinceMs && closeMs > sinceMs);
  const wasSuspended = own(record.events).some(({ event, atMs }) => event === "suspended" && atMs > sinceMs);
  const hasPaused = wasSuspended || gaps.some((ms) => ms >= stallMs);
  const loss = !isExecuting ? "stays off" : hasEnded ? "reboot" : hasPaused ? "pause" : "nothing";
  const overlaps = overlapsOf(spans, sinceMs).map(({ ms }) => ms);
  return { loss, stoppedMs: sum(gaps), twiceMs: overlaps.length > 0 ? sum(overlaps) : undefined };
}

export function isWithin({ loss, twiceMs }: Cost, limit: Loss): boolean {
  return twiceMs === undefined && losses.indexOf(loss) <= losses.indexOf(limit);
}

export function costText({ loss, stoppedMs, twiceMs }: Cost): string {
  const text = loss === "nothing" ? loss : `${loss}, ${(stoppedMs / 1_000).toFixed(1)} s`;
  return twiceMs === undefined ? text : `${text}; runs twice for ${(twiceMs / 1_000).toFixed(1)} s`;
}
