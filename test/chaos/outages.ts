/**
 * The third guarantee on real hosts: every pause and every end of a guest needs a cause in what the recorder saw or in what the test did.
 * The causes and their names follow the simulator's (`packages/sim/src/oracle/outage-causes.ts`), with allowances for real timing.
 */
import { grantMs, type Profile } from "@berth/claims";
import type { ProcessLife, RunRecord, Span } from "../support/fleet/run-record.ts";
import { controlOf } from "./control-guests.ts";
import type { Fault } from "./fault.ts";

/** One host at one moment. */
export interface HostCondition {
  readonly atMs: number;
  readonly host: string;
  readonly hasQuorum: boolean;
  readonly faults: readonly Fault["touches"][];
  /** Guests that policy wants down, or does not want on this host. */
  readonly unwanted: readonly string[];
}

export interface OutageScene {
  readonly record: RunRecord;
  readonly sinceMs: number;
  readonly profile: Profile;
  readonly conditions: readonly HostCondition[];
  /** Hosts that began another incarnation. */
  readonly fenced: readonly string[];
}

export interface Outage {
  readonly kind: "pause" | "end";
  readonly what: string;
  readonly atMs: number;
  /** Undefined where the guarantee is broken. */
  readonly cause: string | undefined;
}

/** A link that is back carries a renewal within this time and one renewal period. */
const reconnectMs = 1_000;
/** Two observations of one moment differ by less than this on a busy machine. */
const sameMomentMs = 500;
/** From a cause to its effect: policy is read again, a shutdown times out, a destroy returns. */
const reactionMs = 5_000;
/** From the return of the quorum to the resume, with one failed attempt. */
const resumeMs = 8_000;
/** A frozen guest keeps the locks that a successor needs for this long. */
const frozenWithLocksMs = 5_000;

export function outagesOf(scene: OutageScene): Outage[] {
  const { record, sinceMs } = scene;
  const pauses = record.spans.flatMap((span): Outage[] => {
    const life = record.processes.find((each) => isSpanOf(span, each));
    const nextMs = record.spans.find((next) => isSame(next, span) && next.fromMs > span.toMs)?.fromMs ?? record.nowMs;
    const untilMs = Math.min(nextMs, life?.closeMs ?? nextMs);
    const isEnd = untilMs === life?.closeMs && untilMs - span.toMs < sameMomentMs;
    if (span.open || span.toMs < sinceMs || isEnd) return [];
    const what = `${span.guest} on ${span.host} for ${(untilMs - span.toMs).toFixed(0)} ms`;
    return [{ kind: "pause", what, atMs: span.toMs, cause: causeOfPause(scene, span, untilMs) }];
  });
  const ends = record.processes.flatMap((life): Outage[] => {
    const { guest, host, closeMs } = life;
    if (closeMs === undefined || closeMs < sinceMs) return [];
    return [{ kind: "end", what: `${guest} on ${host}`, atMs: closeMs, cause: causeOfEnd(scene, life, closeMs) }];
  });
  return [...pauses, ...ends].sort((a, b) => a.atMs - b.atMs);
}

function causeOfPause(scene: OutageScene, span: Span, untilMs: number): string | undefined {
  const { guest, host, toMs } = span;
  const { record } = scene;
  const isSuspended = record.events.some(
    (e) => isSame(e, span) && e.event === "suspended" && e.detail === "paused" && isNear(e.atMs, toMs),
  );
  if (guest === controlOf(host)) return isSuspended ? undefined : "the control guest itself";
  const controlMs = controlStoppedUntilMs(scene, host, toMs);
  if (!isSuspended && controlMs >= untilMs - sameMomentMs) return "the control guest paused too";
  if (!isSuspended && isMigrating(record, span)) return "migration";
  // A lack of CPU can hold up one guest and spare the next. libvirt would have reported a suspend, and a freeze lasts longer.
  const isPressed = controlMs > 0 && untilMs - controlMs < 2 * sameMomentMs;
  if (!isSuspended && (untilMs - toMs < 2 * sameMomentMs || isPressed)) return "stalled, not suspended";
  if (ranElsewhere(record, span, span.fromMs, toMs) && toMs - span.fromMs < reactionMs) return "another host has it";
  if (!mayHaveLostLease(scene, host, toMs, Math.max(toMs, controlMs))) return undefined;
  const isHindered = (c: HostCondition) => !c.hasQuorum || c.faults.length > 0;
  const isLate = untilMs - toMs > resumeMs && !held(scene, host, untilMs - resumeMs, untilMs, isHindered);
  return isLate && !scene.fenced.includes(host) ? undefined : "no quorum";
}

function causeOfEnd(scene: OutageScene, life: ProcessLife, closeMs: number): string | undefined {
  const { record, profile } = scene;
  const { guest, host, openMs } = life;
  if (held(scene, host, closeMs - reactionMs, closeMs, ({ faults }) => faults.includes("power"))) {
    const control = record.processes.find((p) => p.guest === controlOf(host) && isNear(p.closeMs ?? 0, closeMs));
    if (control !== undefined) return "power cut";
  }
  if (guest === controlOf(host)) return undefined;
  const last = record.spans.findLast((span) => isSpanOf(span, life));
  const lastMs = last?.toMs;
  const isUnwanted = ({ unwanted }: HostCondition) => unwanted.includes(guest);
  if (held(scene, host, Math.min(lastMs ?? closeMs, closeMs) - reactionMs, closeMs, isUnwanted))
    return "told by policy";
  if (lastMs === undefined) return causeOfUnusedCopy(scene, life, closeMs);
  if (hasMigrated(record, life, closeMs)) return "migration";
  if (ranElsewhere(record, life, lastMs - sameMomentMs, closeMs)) return "another host has it";
  // libvirt resumes a guest whose last round is cancelled, which a source without a lease cannot allow.
  if (last !== undefined && isMigrating(record, last) && mayHaveLostLease(scene, host, lastMs, closeMs))
    return "interrupted handover";
  const hadNoQuorum = mayHaveLostLease(scene, host, openMs, closeMs);
  if (hadNoQuorum && scene.fenced.includes(host) && closeMs - lastMs >= grantMs(profile) - profile.fenceMs)
    return "fenced host";
  return hadNoQuorum ? causeOfKill(scene, host, lastMs, closeMs) : undefined;
}

/** A guest whose suspend did not return in time. */
function causeOfKill(scene: OutageScene, host: string, lastMs: number, closeMs: number): string | undefined {
  const { profile } = scene;
  const had = (part: Fault["touches"]) =>
    held(scene, host, lastMs - sameMomentMs, closeMs, ({ faults }) => faults.includes(part));
  const stoodMs = closeMs - lastMs;
  // Without libvirtd it ran until it was frozen.
  if (had("libvirtd") && scene.fenced.includes(host) && stoodMs >= grantMs(profile) - profile.fenceMs - profile.killMs)
    return "fenced host";
  if (!mayHaveLostLease(scene, host, closeMs - profile.stopMs, closeMs)) return undefined;
  // Whoever stopped its process would continue it without a lease.
  if (had("qemu")) return "cannot be frozen";
  const wasSpared = stoodMs >= frozenWithLocksMs - sameMomentMs;
  return wasSpared && (had("libvirtd") || had("load")) ? "frozen with its locks" : undefined;
}

/** It holds the guest's memory if it came by a migration whose source is gone. */
function causeOfUnusedCopy(scene: OutageScene, life: ProcessLife, closeMs: number): string | undefined {
  const source = scene.record.processes.find(
    (p) => p.guest === life.guest && p.host !== life.host && isMigratedAway(scene.record, p, life.openMs, closeMs),
  );
  if (source === undefined) return "never executed";
  const isStruck = ({ hasQuorum, faults }: HostCondition) =>
    !hasQuorum || faults.some((part) => ["agent", "libvirtd", "power"].includes(part));
  const wasStruck = [source.host, life.host].some((host) => held(scene, host, life.openMs, closeMs, isStruck));
  return wasStruck ? "interrupted handover" : undefined;
}

/** Whether the host's lease can have been over at some time in this period, although it renewed whenever it could. */
function mayHaveLostLease({ conditions, profile }: OutageScene, host: string, fromMs: number, toMs: number): boolean {
  let reachedMs = Number.NEGATIVE_INFINITY;
  let dueMs = Number.POSITIVE_INFINITY;
  const samples = conditions.filter((each) => each.host === host);
  for (const [index, { atMs, hasQuorum }] of samples.entries()) {
    if (atMs > toMs + sameMomentMs) break;
    // A busy machine leaves gaps between samples. A quorum that is missing stays so until the next one.
    const untilMs = hasQuorum ? atMs : Math.min(samples[index + 1]?.atMs ?? atMs, toMs + sameMomentMs);
    if (!hasQuorum) reachedMs = Number.POSITIVE_INFINITY;
    else reachedMs = Math.min(reachedMs, atMs);
    const renewedMs = atMs - profile.renewMs;
    if (reachedMs + reconnectMs <= renewedMs) dueMs = renewedMs + profile.fenceMs;
    else if (untilMs >= Math.max(fromMs - sameMomentMs, dueMs - sameMomentMs / 2)) return true;
  }
  return false;
}

function held(
  { conditions }: OutageScene,
  host: string,
  fromMs: number,
  toMs: number,
  holds: (condition: HostCondition) => boolean,
): boolean {
  return conditions.some((each) => each.host === host && each.atMs >= fromMs && each.atMs <= toMs && holds(each));
}

/** The end of the control guest's own pause at that moment; 0 if it had none. A few ticks between two pauses do not end it. */
function controlStoppedUntilMs({ record }: OutageScene, host: string, atMs: number): number {
  const spans = record.spans.filter(({ guest }) => guest === controlOf(host));
  const resumedMs = (index: number) => spans[index + 1]?.fromMs ?? record.nowMs;
  const first = spans.findIndex(
    ({ open, toMs }, index) => !open && (isNear(toMs, atMs) || (toMs < atMs && atMs < resumedMs(index))),
  );
  if (first < 0) return 0;
  const steady = spans.slice(first + 1).find(({ open, fromMs, toMs }) => open || toMs - fromMs > sameMomentMs / 2);
  return steady?.fromMs ?? record.nowMs;
}

/** A newer process of the guest is waiting on another host. */
function isMigrating({ processes }: RunRecord, span: Span): boolean {
  const openedMs = processes.find((life) => isSpanOf(span, life))?.openMs ?? 0;
  return processes.some(({ guest, host, openMs, closeMs = Number.POSITIVE_INFINITY }) => {
    return (
      guest === span.guest && host !== span.host && openMs > openedMs && openMs <= span.toMs && closeMs >= span.toMs
    );
  });
}

/** Without libvirt's event, which is lost if the recorder is reconnecting, a copy that was waiting must have taken over. */
function hasMigrated(record: RunRecord, life: ProcessLife, closeMs: number): boolean {
  const last = record.spans.findLast((span) => isSpanOf(span, life));
  if (isMigratedAway(record, life, life.openMs, closeMs)) return true;
  return record.processes.some((heir) => {
    const wasWaiting = heir.guest === life.guest && heir.openMs > life.openMs && heir.openMs <= (last?.toMs ?? 0);
    return wasWaiting && record.spans.some((span) => isSpanOf(span, heir));
  });
}

function isMigratedAway({ events }: RunRecord, life: ProcessLife, fromMs: number, toMs: number): boolean {
  const { closeMs = 0 } = life;
  if (closeMs < fromMs || closeMs > toMs) return false;
  return events.some(
    (e) =>
      isSame(e, life) &&
      e.event === "stopped" &&
      e.detail === "migrated" &&
      e.atMs >= closeMs - sameMomentMs &&
      e.atMs <= closeMs + 3 * reactionMs,
  );
}

function ranElsewhere({ spans }: RunRecord, { guest, host }: Located, fromMs: number, toMs: number): boolean {
  return spans.some((s) => s.guest === guest && s.host !== host && s.fromMs <= toMs && s.toMs >= fromMs);
}

type Located = Pick<Span, "guest" | "host">;

function isSame(a: Located, b: Located): boolean {
  return a.guest === b.guest && a.host === b.host;
}

function isSpanOf(span: Span, life: ProcessLife): boolean {
  return isSame(span, life) && span.fromMs >= life.openMs && span.fromMs <= (life.closeMs ?? Number.POSITIVE_INFINITY);
}

function isNear(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= sameMomentMs;
}
