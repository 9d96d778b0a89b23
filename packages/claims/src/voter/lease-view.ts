/**
 * This voter's view of each host's lease, and the list of late hosts that it adds to its RENEW replies.
 *
 * The list makes failover fast without polling. A host that missed a renewal and whose grant ends soon appears in every
 * reply with its remaining time, so each candidate knows exactly when a FENCE can first succeed. Normally the list is
 * empty.
 */

import { type Deadline, later, type Now, voterRemainingMs } from "../base/time.ts";
import type { Configuration, HostId } from "../base/types.ts";
import { guestsPerMessage, type LateHost } from "../formats/messages.ts";
import type { LeaseView, Rules } from "../rules/rules.ts";
import type { VoterState } from "./state.ts";

/** Caps a hold's reported remaining time: it may end early, and waiting hosts retry only after the reported time. */
const holdReportedMaxMs = 10_000;
/**
 * A host with more remaining grant time is not listed yet. To an overloaded voter all hosts seem late, and each entry
 * is work for every host.
 */
const nearMs = 10_000;

/** Never shortens the lease, because the lease extender may have extended it after `now` was read. */
export function extendLease(state: VoterState, host: HostId, inc: number, until: Deadline): Deadline {
  const expires = later(until, state.leases.get(host)?.expires ?? until);
  state.leases.set(host, { inc, expires });
  return expires;
}

export function leaseView(state: VoterState, rules: Rules, host: HostId, now: Now): LeaseView {
  const lease = state.leases.get(host);
  const isAhead = (until: Deadline | undefined) => until !== undefined && !rules.voterPassed(until, now);
  return {
    live: (lease !== undefined && !rules.voterPassed(lease.expires, now)) || state.long.remainingMs(host, now) > 0,
    onHold: state.holds.holdsHost(host),
    quarantined: !rules.voterPassed(state.quarantineUntil, now),
    heldDown: isAhead(state.holdDownUntil) || isAhead(state.awaited.get(host)),
  };
}

/**
 * Whether this voter's fence of the incarnation counts. It does not during quarantine: a copied fence may come from a
 * minority of the former voters whose majority still granted the host a lease, and that lease ends within the
 * quarantine (protocol, step 11).
 */
export function isFenceEffective(state: VoterState, rules: Rules, host: HostId, inc: number, now: Now): boolean {
  const known = state.hosts.get(host);
  return known !== undefined && rules.isFenced(known, inc) && rules.fenceStands(leaseView(state, rules, host, now));
}

/** Returns the time until a FENCE of `host` can succeed at this voter; 0 if it can now. */
export function fenceableInMs(state: VoterState, rules: Rules, host: HostId, now: Now): number {
  if (rules.mayFence(leaseView(state, rules, host, now))) return 0;
  const until = [state.quarantineUntil, state.holdDownUntil, state.awaited.get(host), state.leases.get(host)?.expires];
  const waits = until.filter((d): d is Deadline => d !== undefined).map((d) => voterRemainingMs(d, now));
  const heldMs = Math.max(state.long.remainingMs(host, now), state.holds.hostUntilMs(host) - now.bootMs);
  return Math.max(1, ...waits, Math.min(heldMs, holdReportedMaxMs));
}

/**
 * The hosts that missed a renewal, including dead and fenced ones, limited to {@link guestsPerMessage}. Above the
 * limit, unfenced hosts come first, most recently renewed first, so that hosts that left long ago cannot hide a new
 * failure.
 */
export class LateHosts {
  readonly #state: VoterState;
  readonly #rules: Rules;
  #names: HostId[] = [];
  #scannedAtMs: number | undefined;

  constructor(deps: { readonly state: VoterState; readonly rules: Rules }) {
    this.#state = deps.state;
    this.#rules = deps.rules;
  }

  /** All hosts are scanned at most every 50 ms, but the remaining times are always current. */
  list(config: Configuration, now: Now): readonly LateHost[] {
    if (this.#scannedAtMs === undefined || Math.abs(now.bootMs - this.#scannedAtMs) >= 50) this.#scan(config, now);
    const late: LateHost[] = [];
    for (const host of this.#names) {
      const known = this.#state.hosts.get(host);
      if (known === undefined || !this.#isLate(host, config, now)) continue;
      const fenced = isFenceEffective(this.#state, this.#rules, host, known.inc, now);
      const remainingMs = fenced ? 0 : fenceableInMs(this.#state, this.#rules, host, now);
      late.push({ host, inc: known.inc, remainingMs });
    }
    return late;
  }

  #scan(config: Configuration, now: Now): void {
    this.#scannedAtMs = now.bootMs;
    const late = [...this.#state.hosts.keys()].filter((host) => this.#isLate(host, config, now));
    if (late.length > guestsPerMessage)
      late.sort((a, b) => this.#fencedRank(a) - this.#fencedRank(b) || this.#expiresMs(b) - this.#expiresMs(a));
    this.#names = late.slice(0, guestsPerMessage);
  }

  #fencedRank(host: HostId): number {
    const known = this.#state.hosts.get(host);
    return known !== undefined && known.fenced >= known.inc ? 1 : 0;
  }

  /** Returns the end (boot time) of the host's last lease; 0 if this voter has granted none since it started. */
  #expiresMs(host: HostId): number {
    return this.#state.leases.get(host)?.expires.bootMs ?? 0;
  }

  #isLate(host: HostId, config: Configuration, now: Now): boolean {
    const lease = this.#state.leases.get(host);
    if (lease === undefined) return true;
    const { renewMs } = config.profile;
    const remainingMs = voterRemainingMs(lease.expires, now);
    const sinceRenewed = this.#rules.grantMs(config.profile) - remainingMs;
    return sinceRenewed > renewMs * 1.5 && remainingMs <= Math.max(nearMs, 3 * renewMs);
  }
}
