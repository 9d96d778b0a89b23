/**
 * Checks the third guarantee on real hosts: every pause or termination of a guest must have a cause in the recorder's
 * observations or in the injected faults. The causes and their names follow the simulator's
 * (`packages/sim/src/oracle/outage-causes.ts`), with tolerances for real timing.
 */
import { grantMs, type Profile } from "@berth/claims";
import type { ProcessLife, RunRecord, Span } from "../support/fleet/run-record.ts";
import { controlOf } from "./control-guests.ts";
import type { Fault } from "./fault.ts";

export interface HostCondition {
  readonly atMs: number;
  readonly host: string;
  readonly hasQuorum: boolean;
  readonly faults: readonly Fault["touches"][];
  /** Guests that the policy wants down, or does not allow on this host. */
  readonly unwanted: readonly string[];
}

export interface OutageInput {
  readonly record: RunRecord;
  readonly sinceMs: number;
  readonly profile: Profile;
  readonly conditions: readonly HostCondition[];
  /** Hosts whose incarnation changed during the episode. */
  readonly fenced: readonly string[];
  /** Hosts whose dead-man saw its deadline pass during the episode, and may therefore have frozen a guest. */
  readonly expired: readonly string[];
  /** Guests that had a pin when the episode began. Neither a lost lease nor a fence may stop that process. */
  readonly pinned: readonly string[];
}

export interface Outage {
  readonly kind: "pause" | "end";
  readonly what: string;
  readonly atMs: number;
  /** Undefined if the outage has no accepted cause, which violates the guarantee. */
  readonly cause: string | undefined;
}

/** A restored link carries a lease renewal within this time plus one renewal period. */
const reconnectMs = 1_000;
/** Tolerance between two observations of the same event on a busy machine. */
const toleranceMs = 500;
/** Maximum delay between a cause and its effect, such as a policy reload, a shutdown timeout or a destroy. */
const reactionMs = 5_000;
/** How long a frozen guest is spared although it holds disk locks that a new owner needs. */
const frozenWithLocksMs = 5_000;

export function outagesOf(input: OutageInput): Outage[] {
  const { record, sinceMs } = input;
  const pauses = record.spans.flatMap((span): Outage[] => {
    const lifetime = record.processes.find((each) => isSpanOf(span, each));
    const nextMs = record.spans.find((next) => isSame(next, span) && next.fromMs > span.toMs)?.fromMs ?? record.nowMs;
    const untilMs = Math.min(nextMs, lifetime?.closeMs ?? nextMs);
    const isEnd = untilMs === lifetime?.closeMs && untilMs - span.toMs < toleranceMs;
    if (span.open || span.toMs < sinceMs || isEnd) return [];
    const what = `${span.guest} on ${span.host} for ${(untilMs - span.toMs).toFixed(0)} ms`;
    return [{ kind: "pause", what, atMs: span.toMs, cause: causeOfPause(input, span, untilMs) }];
  });
  const ends = record.processes.flatMap((lifetime): Outage[] => {
    const { guest, host, closeMs } = lifetime;
    if (closeMs === undefined || closeMs < sinceMs) return [];
    return [{ kind: "end", what: `${guest} on ${host}`, atMs: closeMs, cause: causeOfEnd(input, lifetime, closeMs) }];
  });
  return [...pauses, ...ends].sort((a, b) => a.atMs - b.atMs);
}

function causeOfPause(input: OutageInput, span: Span, untilMs: number): string | undefined {
  const { guest, host, toMs } = span;
  const { record } = input;
  const isSuspended = record.events.some(
    (e) => isSame(e, span) && e.event === "suspended" && e.detail === "paused" && isNear(e.atMs, toMs),
  );
  if (guest === controlOf(host)) return isSuspended ? undefined : "the control guest itself";
  const controlMs = controlStoppedUntilMs(input, host, toMs);
  if (!isSuspended && controlMs >= untilMs - toleranceMs) return "the control guest paused too";
  if (!isSuspended && isMigrating(record, span)) return "migration";
  // CPU starvation can stall one guest and not another. libvirt would have reported a suspend, and a freeze would last
  // longer.
  const isStarved = controlMs > 0 && untilMs - controlMs < 2 * toleranceMs;
  if (!isSuspended && (untilMs - toMs < 2 * toleranceMs || isStarved)) return "stalled, not suspended";
  if (!isSuspended && !input.expired.includes(host)) {
    const had = (part: Fault["touches"], atMs: number) =>
      wasEverTrue(input, host, atMs - toleranceMs, atMs + toleranceMs, ({ faults }) => faults.includes(part));
    if (had("load", toMs) && had("load", untilMs)) return "stalled, not suspended";
    // A QEMU that is destroyed stops the guest at once, but cannot exit until its disks respond.
    const ended = record.processes.find((each) => isSpanOf(span, each) && each.closeMs === untilMs);
    if (ended !== undefined && had("mount", untilMs)) return causeOfEnd(input, ended, untilMs);
  }
  if (ranElsewhere(record, span, span.fromMs, toMs) && toMs - span.fromMs < reactionMs) return "another host has it";
  if (
    isPinned(
      input,
      record.processes.find((each) => isSpanOf(span, each)),
    )
  )
    return undefined;
  if (!mayHaveLostLease(input, host, toMs, Math.max(toMs, controlMs))) return undefined;
  const isHindered = (c: HostCondition) => !c.hasQuorum || c.faults.length > 0;
  // The time from the return of the quorum until a guest resumes, allowing for one failed attempt.
  const resumeMs = Math.max(8_000, 6_000 + 2 * input.profile.renewMs);
  const isLate = untilMs - toMs > resumeMs && !wasEverTrue(input, host, untilMs - resumeMs, untilMs, isHindered);
  return isLate && !input.fenced.includes(host) ? undefined : "no quorum";
}

function causeOfEnd(input: OutageInput, lifetime: ProcessLife, closeMs: number): string | undefined {
  const { record, profile } = input;
  const { guest, host, openMs } = lifetime;
  if (record.processes.some((p) => p.guest === controlOf(host) && isNear(p.closeMs ?? 0, closeMs))) {
    const had = (part: Fault["touches"], withinMs: number) =>
      wasEverTrue(input, host, closeMs - withinMs, closeMs, ({ faults }) => faults.includes(part));
    if (had("power", reactionMs)) return "power cut";
    if (profile.watchdogMs > 0 && had("dead-man", profile.watchdogMs + reactionMs)) return "watchdog reset";
  }
  if (guest === controlOf(host)) return undefined;
  const last = record.spans.findLast((span) => isSpanOf(span, lifetime));
  const lastMs = last?.toMs;
  const isUnwanted = ({ unwanted }: HostCondition) => unwanted.includes(guest);
  if (wasEverTrue(input, host, Math.min(lastMs ?? closeMs, closeMs) - reactionMs, closeMs, isUnwanted))
    return "required by policy";
  if (lastMs === undefined) return causeOfUnusedCopy(input, lifetime, closeMs);
  if (hasMigrated(record, lifetime, closeMs)) return "migration";
  if (ranElsewhere(record, lifetime, lastMs - toleranceMs, closeMs)) return "another host has it";
  if (isPinned(input, lifetime)) return undefined;
  // libvirt resumes a guest if the last round of its migration is canceled, which a source without a lease must not
  // allow.
  if (last !== undefined && isMigrating(record, last) && mayHaveLostLease(input, host, lastMs, closeMs))
    return "interrupted handover";
  const hadNoQuorum = mayHaveLostLease(input, host, openMs, closeMs);
  if (hadNoQuorum && input.fenced.includes(host) && closeMs - lastMs >= grantMs(profile) - profile.fenceMs)
    return "fenced host";
  return hadNoQuorum ? causeOfKill(input, host, lastMs, closeMs) : undefined;
}

function isPinned({ pinned, sinceMs }: OutageInput, lifetime: ProcessLife | undefined): boolean {
  return lifetime !== undefined && pinned.includes(lifetime.guest) && lifetime.openMs <= sinceMs;
}

/** Finds the cause of a kill, which is the fallback when a suspend does not return in time. */
function causeOfKill(input: OutageInput, host: string, lastMs: number, closeMs: number): string | undefined {
  const { profile } = input;
  const had = (part: Fault["touches"]) =>
    wasEverTrue(input, host, lastMs - toleranceMs, closeMs, ({ faults }) => faults.includes(part));
  const stoppedMs = closeMs - lastMs;
  // Without libvirtd the guest could not be suspended, so it ran until it was frozen.
  if (
    had("libvirtd") &&
    input.fenced.includes(host) &&
    stoppedMs >= grantMs(profile) - profile.fenceMs - profile.killMs
  )
    return "fenced host";
  if (!mayHaveLostLease(input, host, closeMs - profile.stopMs, closeMs)) return undefined;
  // A QEMU that was stopped externally could be continued while the host has no lease, so it must be killed.
  if (had("qemu")) return "cannot be frozen";
  const wasSpared = stoppedMs >= frozenWithLocksMs - toleranceMs;
  return wasSpared && (had("libvirtd") || had("load") || had("mount")) ? "frozen with its locks" : undefined;
}

/** A copy that never executed matters only if a migration delivered the guest's memory and the source is gone. */
function causeOfUnusedCopy(input: OutageInput, lifetime: ProcessLife, closeMs: number): string | undefined {
  const source = input.record.processes.find(
    (p) =>
      p.guest === lifetime.guest &&
      p.host !== lifetime.host &&
      isMigratedAway(input.record, p, lifetime.openMs, closeMs),
  );
  if (source === undefined) return "never executed";
  const isImpaired = ({ hasQuorum, faults }: HostCondition) =>
    !hasQuorum || faults.some((part) => ["agent", "libvirtd", "power"].includes(part));
  const wasImpaired = [source.host, lifetime.host].some((host) =>
    wasEverTrue(input, host, lifetime.openMs, closeMs, isImpaired),
  );
  return wasImpaired ? "interrupted handover" : undefined;
}

/** Assumes that the host renewed its lease whenever it could. */
function mayHaveLostLease({ conditions, profile }: OutageInput, host: string, fromMs: number, toMs: number): boolean {
  let reachedMs = Number.NEGATIVE_INFINITY;
  let dueMs = Number.POSITIVE_INFINITY;
  const samples = conditions.filter((each) => each.host === host);
  for (const [index, { atMs, hasQuorum }] of samples.entries()) {
    if (atMs > toMs + toleranceMs) break;
    // A busy machine leaves gaps between samples. A lost quorum counts as lost until the next sample.
    const untilMs = hasQuorum ? atMs : Math.min(samples[index + 1]?.atMs ?? atMs, toMs + toleranceMs);
    if (!hasQuorum) reachedMs = Number.POSITIVE_INFINITY;
    else reachedMs = Math.min(reachedMs, atMs);
    const renewedMs = atMs - profile.renewMs;
    if (reachedMs + reconnectMs <= renewedMs) dueMs = renewedMs + profile.fenceMs;
    else if (untilMs >= Math.max(fromMs - toleranceMs, dueMs - toleranceMs / 2)) return true;
  }
  return false;
}

function wasEverTrue(
  { conditions }: OutageInput,
  host: string,
  fromMs: number,
  toMs: number,
  holds: (condition: HostCondition) => boolean,
): boolean {
  return conditions.some((each) => each.host === host && each.atMs >= fromMs && each.atMs <= toMs && holds(each));
}

/** Returns 0 if the control guest was not paused around `atMs`. A few ticks between two pauses do not end a pause. */
function controlStoppedUntilMs({ record }: OutageInput, host: string, atMs: number): number {
  const spans = record.spans.filter(({ guest }) => guest === controlOf(host));
  const resumedMs = (index: number) => spans[index + 1]?.fromMs ?? record.nowMs;
  const first = spans.findIndex(
    ({ open, toMs }, index) => !open && (isNear(toMs, atMs) || (toMs < atMs && atMs < resumedMs(index))),
  );
  if (first < 0) return 0;
  const steady = spans.slice(first + 1).find(({ open, fromMs, toMs }) => open || toMs - fromMs > toleranceMs / 2);
  return steady?.fromMs ?? record.nowMs;
}

/** Whether a newer process of the guest was waiting on another host when the span ended. */
function isMigrating({ processes }: RunRecord, span: Span): boolean {
  const openedMs = processes.find((lifetime) => isSpanOf(span, lifetime))?.openMs ?? 0;
  return processes.some(({ guest, host, openMs, closeMs = Number.POSITIVE_INFINITY }) => {
    return (
      guest === span.guest && host !== span.host && openMs > openedMs && openMs <= span.toMs && closeMs >= span.toMs
    );
  });
}

/** libvirt's event is lost if the recorder is reconnecting, so a waiting copy that then executed also counts. */
function hasMigrated(record: RunRecord, lifetime: ProcessLife, closeMs: number): boolean {
  const last = record.spans.findLast((span) => isSpanOf(span, lifetime));
  if (isMigratedAway(record, lifetime, lifetime.openMs, closeMs)) return true;
  return record.processes.some((destination) => {
    const wasWaiting =
      destination.guest === lifetime.guest &&
      destination.openMs > lifetime.openMs &&
      destination.openMs <= (last?.toMs ?? 0);
    return wasWaiting && record.spans.some((span) => isSpanOf(span, destination));
  });
}

function isMigratedAway({ events }: RunRecord, lifetime: ProcessLife, fromMs: number, toMs: number): boolean {
  const { closeMs = 0 } = lifetime;
  if (closeMs < fromMs || closeMs > toMs) return false;
  return events.some(
    (e) =>
      isSame(e, lifetime) &&
      e.event === "stopped" &&
      e.detail === "migrated" &&
      e.atMs >= closeMs - toleranceMs &&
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

function isSpanOf(span: Span, lifetime: ProcessLife): boolean {
  return (
    isSame(span, lifetime) &&
    span.fromMs >= lifetime.openMs &&
    span.fromMs <= (lifetime.closeMs ?? Number.POSITIVE_INFINITY)
  );
}

function isNear(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= toleranceMs;
}
