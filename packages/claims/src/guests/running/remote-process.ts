/** Collects the evidence from which `mayStillRun` decides about a process on another host. */

import type { Guard } from "../../base/guard.ts";
import type { RemoteProcess, RunReason } from "../../base/host.ts";
import { compareRuns, type RemoteTurn, type SeenClaim } from "../../base/job-types.ts";
import type { Now } from "../../base/time.ts";
import type { HostId } from "../../base/types.ts";
import { type Confinement, type HostEvidence, mayStillRun } from "../../rules/may-still-run.ts";
import type { ControllerContext } from "../context.ts";
import type { GuestState } from "../state.ts";

export function hostEvidence(
  context: ControllerContext,
  host: HostId,
  inc: number,
  now: Now,
  guard?: Guard,
): HostEvidence {
  const { here, gossip, claimant, holds, holder, membership, rules, pins } = context;
  const { profile } = membership.config;
  const waitMs = rules.guard.waitMs(guard, profile);
  const isUnguarded = !Number.isFinite(waitMs);
  const isFenced = claimant.fences.isFenced(host, inc);
  const isLate = holder.late.fenceableFromMs(membership.voterIds, host, inc) <= now.bootMs;
  const isResetDue = waitMs === 0 || holder.lapses.lapsedMs(host, waitMs) > now.bootMs - profile.fenceMs;
  return {
    isConfirmedOff: (here.confirmedOff.get(host) ?? 0) >= inc || (isUnguarded && pins.isConfirmedDead(host, inc)),
    hasRejoined: (gossip.store.hosts.get(host)?.inc ?? 0) > inc,
    isUnguarded,
    isFenced: isFenced && claimant.fences.resetWaitMs(host, inc, guard, now) === 0,
    isHeld: holds.holdsHost(host) || holds.restartOf(host) !== undefined,
    isExtended: context.keepsLease(host, now),
    hasGrantExpired: isUnguarded ? isLate || isFenced : isLate && isResetDue,
  };
}

/** Returns the other machine that may run the guest under its newest known claim, or before its first claim. */
export function remoteProcess(context: ControllerContext, g: GuestState, now: Now): RemoteProcess | undefined {
  const { self, pins, gossip, here } = context;
  const { guest, known } = g;
  const judge = (host: HostId, inc: number, confinement: Confinement) => {
    const reason = mayStillRun(hostEvidence(context, host, inc, now, known?.run.guard), confinement);
    return reason && { host, reason };
  };
  if (known === undefined || known.owner === null) {
    const host = here.awaitedHosts.get(guest);
    return host === undefined ? undefined : judge(host, gossip.store.hosts.get(host)?.inc ?? 1, "none");
  }
  if (pins.isElsewhere(known)) return judge(known.owner, known.inc, "pin");
  if (known.owner === self) return undefined;
  return judge(
    known.owner,
    known.inc,
    gossip.store.guest(guest).get(known.owner)?.mode === "gossip" ? "none" : "lease",
  );
}

/** This host has yet to learn of the claim, as after its agent's start, so it cannot tell whether that has a pin. */
export function unknownProcess(
  context: ControllerContext,
  { host, inc }: SeenClaim,
  now: Now,
): RemoteProcess | undefined {
  if (host === context.self || context.pins.isConfirmedDead(host, inc)) return undefined;
  const reason = mayStillRun(hostEvidence(context, host, inc, now), "none");
  return reason && { host, reason };
}

export function remoteStep(context: ControllerContext, turn: RemoteTurn, now: Now): RunReason | undefined {
  const { host, run, knownMs, endedRuns } = turn;
  const waitMs = context.rules.guard.waitMs(run?.guard, context.membership.config.profile);
  const hasLapsed = context.holder.lapses.lapsedMs(host, waitMs) > knownMs;
  const hasAgentEnded = run !== undefined && endedRuns.some((ended) => compareRuns(ended, run) >= 0);
  const evidence = hostEvidence(context, host, run?.inc ?? Number.POSITIVE_INFINITY, now, run?.guard);
  return mayStillRun({ ...evidence, hasTurnEnded: hasLapsed || hasAgentEnded }, "term");
}
