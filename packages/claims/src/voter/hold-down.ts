/**
 * Hold-down: a voter that lost contact with most hosts for T_fence fences nobody for 5 s after contact returns.
 *
 * After a network outage every lease has expired. The first host to get through would otherwise fence the others,
 * although they are only paused and about to return. The outage is detected when it ends, at the first renewal of a
 * host that was itself silent that long. A single host that dies or returns causes no hold-down.
 *
 * A switch's ports return at different times, so each host that is still silent also gets a grace as long as its share
 * of the outage. It gets only one until it returns, so that a flapping network cannot postpone its failover forever.
 */
import type { Outbox } from "../base/outbox.ts";
import { after, holderElapsedMs, type Now, voterRemainingMs } from "../base/time.ts";
import type { Configuration, HostId } from "../base/types.ts";
import type { Rules } from "../rules/rules.ts";
import type { VoterState } from "./state.ts";

/** Records a renewal from `from`, and begins the hold-down if it ends a loss of contact with most hosts. */
export function noteRenewal(
  state: VoterState,
  deps: { readonly rules: Rules; readonly outbox: Outbox },
  config: Configuration,
  from: HostId,
  now: Now,
): void {
  const last = state.lastRenewalAt.get(from);
  const silent = (renewedAt: Now) => holderElapsedMs(renewedAt, now) >= config.profile.fenceMs;
  // A host whose lease was extended was in contact for longer than its last renewal shows.
  const lostForMs = (host: HostId, renewedAt: Now) => {
    const expires = state.leases.get(host)?.expires;
    return holderElapsedMs(
      expires === undefined ? renewedAt : after(expires, -deps.rules.grantMs(config.profile)),
      now,
    );
  };
  if (from !== state.self && last !== undefined && silent(last) && lostMostHosts(state, silent)) {
    state.holdDownUntil = after(now, deps.rules.holdDownMs());
    for (const [host, renewedAt] of state.lastRenewalAt) {
      if (host === state.self || !silent(renewedAt) || state.awaited.has(host)) continue;
      const outageMs = Math.min(lostForMs(from, last), lostForMs(host, renewedAt));
      state.awaited.set(host, after(now, deps.rules.standby.outageGraceMs(outageMs)));
    }
    state.awaited.delete(from);
    deps.outbox.log({ level: "warning", code: "VOTER_HELD_DOWN", text: waitText(state, deps.rules, now) });
  }
  state.awaited.delete(from);
  state.lastRenewalAt.set(from, now);
}

function waitText({ awaited }: VoterState, rules: Rules, now: Now): string {
  const holdDownS = rules.holdDownMs() / 1_000;
  const graceS = Math.ceil(Math.max(0, ...[...awaited.values()].map((until) => voterRemainingMs(until, now))) / 1_000);
  const grace = graceS > holdDownS ? `, and no host that is still silent for up to ${graceS} s` : "";
  return `most hosts were unreachable: this voter fences no host for ${holdDownS} s${grace}`;
}

/** Whether more than half of the other unfenced hosts were silent. */
function lostMostHosts(state: VoterState, silent: (renewedAt: Now) => boolean): boolean {
  let others = 0;
  let quiet = 0;
  for (const [host, renewedAt] of state.lastRenewalAt) {
    const known = state.hosts.get(host);
    if (host === state.self || known === undefined || known.fenced >= known.inc) continue;
    others += 1;
    if (silent(renewedAt)) quiet += 1;
  }
  return quiet * 2 > others;
}
