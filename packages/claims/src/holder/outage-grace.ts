/**
 * The claimant's share of the grace after a general outage (`voter/hold-down.ts`). A voter notices an outage only from
 * another host's renewal, and a witness sends none. So a host that regains its own lease also waits for the peers that
 * are still silent, before it takes their guests. Waiting is always safe. All times are boot time.
 */
import type { Outbox } from "../base/outbox.ts";
import type { Now } from "../base/time.ts";
import type { FleetHost, HostId } from "../base/types.ts";
import type { Rules } from "../rules/rules.ts";

export class OutageGrace {
  readonly #deps: { readonly rules: Rules; readonly outbox: Outbox };
  readonly #aliveMs = new Map<HostId, number>();
  /** A host gets one grace until it returns, so that a flapping network cannot postpone its failover forever. */
  readonly #awaited = new Map<HostId, { readonly sinceMs: number; readonly untilMs: number }>();
  #logAtMs = Number.POSITIVE_INFINITY;

  constructor(deps: { readonly rules: Rules; readonly outbox: Outbox }) {
    this.#deps = deps;
  }

  onAlive(host: HostId, atMs: number): void {
    if (atMs < (this.#awaited.get(host)?.sinceMs ?? this.#aliveMs.get(host) ?? 0)) return;
    this.#awaited.delete(host);
    this.#aliveMs.set(host, atMs);
  }

  /** @param grantedMs when the lease was last granted before the outage */
  onLeaseRegained(grantedMs: number, renewMs: number, now: Now): void {
    const { rules } = this.#deps;
    if (!rules.standby.claimantWaits()) return;
    for (const [host, aliveMs] of this.#aliveMs) {
      if (now.bootMs - aliveMs <= renewMs) continue;
      const untilMs = now.bootMs + rules.standby.outageGraceMs(now.bootMs - Math.max(grantedMs, aliveMs));
      this.#awaited.set(host, { sinceMs: now.bootMs - renewMs, untilMs });
      this.#aliveMs.delete(host);
    }
    // Most peers are back within the voters' hold-down.
    this.#logAtMs = now.bootMs + rules.holdDownMs();
  }

  /** Returns until when the host keeps its guests although its lease has expired; 0 if it is not awaited. */
  untilMs(host: HostId): number {
    return this.#awaited.get(host)?.untilMs ?? 0;
  }

  tick(hypervisors: readonly FleetHost[], now: Now): void {
    if (now.bootMs < this.#logAtMs) return;
    this.#logAtMs = Number.POSITIVE_INFINITY;
    for (const { host } of hypervisors) {
      const seconds = Math.ceil((this.untilMs(host) - now.bootMs) / 1_000);
      const text = `${host} is not back from the outage: this host takes none of its guests for up to ${seconds} s`;
      if (seconds > 0) this.#deps.outbox.log({ level: "info", code: "HOST_AWAITED", host, text });
    }
  }
}
