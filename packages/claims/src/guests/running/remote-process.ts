/** Collects the evidence from which `mayStillRun` decides about a process on another host. */

import type { RemoteProcess, RunReason } from "../../base/host.ts";
import { compareRuns, type RemoteTurn, type SeenClaim } from "../../base/job-types.ts";
import type { Now } from "../../base/time.ts";
import type { HostId } from "../../base/types.ts";
import { type Confinement, type HostEvidence, mayStillRun } from "../../rules/may-still-run.ts";
import type { ControllerContext } from "../context.ts";
import type { GuestState } from "../state.ts";

export function hostEvidence(context: ControllerContext, host: HostId, inc: number, now: Now): HostEvidence {
  const { here, gossip, claimant, holds, holder, membership } = context;
  return {
    isConfirmedOff: (here.confirmedOff.get(host) ?? 0) >= inc,
    hasRejoined: (gossip.store.hosts.get(host)?.inc ?? 0) > inc,
    isFenced: claimant.fences.isFenced(host, inc),
    isHeld: holds.holdsHost(host) || holds.restartOf(host) !== undefined,
    isExtended: context.keepsLease(host, now),
    hasGrantExpired: holder.late.fenceableFromMs(membership.voterIds, host, inc) <= now.bootMs,
  };
}

/** Returns the other machine that may run the guest under its newest known claim, or before its first claim. */
export function remoteProcess(context: ControllerContext, g: GuestState, now: Now): RemoteProcess | undefined {
  const { self, pins, gossip, here } = context;
  const { guest, known } = g;
  const judge = (host: HostId, inc: number, confinement: Confinement) => {
    const reason = mayStillRun(hostEvidence(context, host, inc, now), confinement);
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
  const hasLapsed = context.holder.lapses.lapsedMs(host) > knownMs;
  const hasAgentEnded = run !== undefined && endedRuns.some((ended) => compareRuns(ended, run) >= 0);
  const evidence = hostEvidence(context, host, run?.inc ?? Number.POSITIVE_INFINITY, now);
  return mayStillRun({ ...evidence, hasTurnEnded: hasLapsed || hasAgentEnded }, "term");
}
