import { after, type Now } from "../base/time.ts";
import type { Configuration, HostId, KnownHost } from "../base/types.ts";
import type { Renew, RenewReply } from "../formats/messages.ts";
import { extensionRecentMs } from "../lease-extender/recent-extension.ts";
import type { VoterDependencies } from "./dependencies.ts";
import { noteRenewal } from "./hold-down.ts";
import { extendLease, fenceableInMs, leaseView } from "./lease-view.ts";

/**
 * Handles RENEW, checking in this order. An incarnation that is fenced or older than the known one gets `fenced`. The
 * same incarnation with another nonce gets `clone`. A newer incarnation waits for the old lease to expire, and is then
 * persisted, which fences the old one. Otherwise the lease is granted for D_A from now.
 */
export function onRenew(
  deps: VoterDependencies,
  config: Configuration,
  from: HostId,
  renew: Renew,
  now: Now,
): RenewReply["verdict"] {
  const { state, rules, outbox } = deps;
  noteRenewal(state, deps, config, from, now);
  const known = state.hosts.get(from);
  // A host that is behind has lost its disk. It must also skip the known incarnation, whose nonce it no longer has.
  if (known !== undefined && rules.refusesRenewal(known, renew.inc))
    return { kind: "fenced", fenced: Math.max(known.fenced, known.inc) };
  if (known !== undefined && rules.isClone(known, renew.inc, renew.nonce)) {
    // Without a lease there is no sign of a second machine: the host may have been reinstalled.
    if (state.replaced.has(from) || rules.mayAdvance(leaseView(state, rules, from, now)))
      return { kind: "fenced", fenced: known.inc };
    outbox.log({ level: "alarm", code: "HOST_CLONED", host: from, text: `two machines identify as ${from}` });
    return { kind: "clone" };
  }
  if (known === undefined || renew.inc > known.inc) {
    const advanced = advance(deps, from, known, renew, now);
    if (advanced !== undefined) return advanced;
  }
  state.replaced.delete(from);
  grantLease(deps, config, from, renew, now);
  return { kind: "ack" };
}

/** Grants the lease for D_A from now, and lets the lease extender extend it. */
export function grantLease(
  { state, rules, outbox }: VoterDependencies,
  config: Configuration,
  from: HostId,
  { inc, nonce }: Pick<Renew, "inc" | "nonce">,
  now: Now,
): void {
  if ((state.waiting.get(from) ?? 0) > inc)
    state.contested.set(from, { inc, untilMs: now.bootMs + extensionRecentMs(config.profile) });
  const grantMs = rules.grantMs(config.profile);
  const expires = extendLease(state, from, inc, after(now, grantMs));
  outbox.commandExtender({ kind: "grant", grant: { host: from, cfg: config.number, inc, nonce, expires, grantMs } });
}

/** Admits a newer incarnation once the old lease has expired at this voter. Persisting it fences the old one. */
function advance(
  deps: VoterDependencies,
  from: HostId,
  known: KnownHost | undefined,
  renew: Renew,
  now: Now,
): RenewReply["verdict"] | undefined {
  const { state, rules, outbox } = deps;
  if (known !== undefined && !rules.mayAdvance(leaseView(state, rules, from, now))) {
    state.waiting.set(from, renew.inc);
    return { kind: "wait", remainingMs: fenceableInMs(state, rules, from, now) };
  }
  const fenced = Math.max(known?.fenced ?? 0, known?.inc ?? 0);
  const value: KnownHost = { inc: renew.inc, nonce: renew.nonce, fenced };
  state.hosts.set(from, value);
  outbox.persist({ kind: "voter-host", host: from, value });
  return undefined;
}
