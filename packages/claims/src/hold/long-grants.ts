/**
 * The long leases that a voter has granted. They are persisted, because the quarantine after a restart lasts only D_A,
 * and they can last for hours (protocol, step 15).
 */
import type { Outbox } from "../base/outbox.ts";
import { after, type Deadline, type Now, voterRemainingMs } from "../base/time.ts";
import type { HostId, Profile } from "../base/types.ts";
import { type Hold, persistIntervalMs, type StoredLease } from "../formats/hold-messages.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { Rules } from "../rules/rules.ts";

interface Grant extends Omit<StoredLease, "remainingMs"> {
  readonly expires: Deadline;
}

/** An expired lease is kept for its attempt number, so that a delayed request cannot set it again. */
export class LongGrants {
  readonly #deps: { readonly rules: Rules; readonly outbox: Outbox };
  readonly #grants = new Map<HostId, Grant>();
  /** When (boot time) the remaining times are next persisted. */
  #nextMs = Number.POSITIVE_INFINITY;

  constructor(deps: { readonly rules: Rules; readonly outbox: Outbox }, durable: readonly DurableRecord[], now: Now) {
    this.#deps = deps;
    for (const { remainingMs, ...grant } of durable.find((r) => r.kind === "voter-holds")?.value ?? []) {
      this.#grants.set(grant.host, { ...grant, expires: after(now, remainingMs) });
      if (remainingMs > 0) this.#nextMs = now.bootMs + persistIntervalMs;
    }
  }

  /** Returns the remaining time of the host's long lease; 0 if it has none. */
  remainingMs(host: HostId, now: Now): number {
    const expires = this.#grants.get(host)?.expires;
    return expires === undefined ? 0 : Math.max(0, voterRemainingMs(expires, now));
  }

  holders(now: Now): readonly HostId[] {
    return [...this.#grants.keys()].filter((host) => this.remainingMs(host, now) > 0);
  }

  /** Sets the host's long lease as requested. Returns false for a request that a later one has overtaken. */
  set(host: HostId, { inc, life, attempt, leaseMs }: Hold, profile: Profile, now: Now): boolean {
    const { rules } = this.#deps;
    const before = this.#grants.get(host);
    if (before?.inc === inc && !rules.isLaterHold({ life, attempt }, before)) return false;
    const expires = after(now, leaseMs === 0 ? 0 : rules.longGrantMs(profile, leaseMs));
    this.#grants.set(host, { host, inc, life, attempt, expires });
    this.#write(now);
    return true;
  }

  /** Ends the long lease of this or an earlier incarnation, after an operator has confirmed the host dead. */
  end(host: HostId, inc: number, now: Now): void {
    if ((this.#grants.get(host)?.inc ?? Number.POSITIVE_INFINITY) > inc) return;
    this.#grants.delete(host);
    this.#write(now);
  }

  tick(now: Now): void {
    if (now.bootMs >= this.#nextMs) this.#write(now);
  }

  #write(now: Now): void {
    const value = [...this.#grants.values()].map(({ expires: _, ...grant }) => ({
      ...grant,
      remainingMs: this.remainingMs(grant.host, now),
    }));
    this.#deps.outbox.persist({ kind: "voter-holds", value });
    const left = value.map(({ remainingMs }) => remainingMs).filter((ms) => ms > 0);
    this.#nextMs =
      left.length === 0 ? Number.POSITIVE_INFINITY : now.bootMs + Math.min(persistIntervalMs, Math.max(...left));
  }
}
