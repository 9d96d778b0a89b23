/**
 * A voter: a Paxos acceptor for every guest's register, and the grantor of leases.
 *
 * It initiates nothing, and only serves requests: RENEW for a host's lease, PREPARE and ACCEPT for a guest's owner, and
 * FENCE for an expired host. Its replies are safe because any two majorities share a voter that remembers, either on
 * disk or by waiting out a quarantine. `on-seal.ts` and related files handle changes of the voter set.
 */

import type { LeaseName } from "../base/extender-types.ts";
import { grantMs } from "../base/profile.ts";
import { after, earlier, type Now, voterRemainingMs } from "../base/time.ts";
import type { HostId, VoterId } from "../base/types.ts";
import type { Message, VoterRequest } from "../formats/messages.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { HoldOrders } from "../hold/hold-orders.ts";
import { LongGrants } from "../hold/long-grants.ts";
import type { VoterDependencies } from "./dependencies.ts";
import { LateHosts } from "./lease-view.ts";
import { onAccept } from "./on-accept.ts";
import { onFence } from "./on-fence.ts";
import { lacksOrders, onHold, withholdsLeases } from "./on-hold.ts";
import { onActivate, onInstall } from "./on-install.ts";
import { onPrepare } from "./on-prepare.ts";
import { onProposeConfig } from "./on-propose-config.ts";
import { grantLease, onRenew } from "./on-renew.ts";
import { onSeal } from "./on-seal.ts";
import { SnapshotSource } from "./snapshot-source.ts";
import { loadVoter, type VoterState } from "./state.ts";

export interface VoterInit {
  readonly disk: VoterId;
  readonly self: HostId;
  readonly life: number;
  readonly holds: HoldOrders;
  readonly durable: readonly DurableRecord[];
}

export class Voter {
  readonly #deps: VoterDependencies;
  readonly #late: LateHosts;
  readonly #snapshots: SnapshotSource;
  #servedCfg: number | undefined;

  constructor(deps: Omit<VoterDependencies, "state">, init: VoterInit, now: Now) {
    const { config } = deps.membership;
    const { durable, life, ...own } = init;
    this.#servedCfg = durable.find((record) => record.kind === "voter-quarantine-served")?.value.cfg;
    const owed = this.#servedCfg === config.number ? { ...config, quarantineMs: 0 } : config;
    const quarantine = after(now, deps.rules.quarantineMs(owed));
    const state = loadVoter({ ...own, long: new LongGrants(deps, durable, now) }, durable, quarantine);
    this.#deps = { ...deps, state };
    this.#late = new LateHosts({ state, rules: deps.rules });
    this.#snapshots = new SnapshotSource(this.#deps, life);
  }

  get state(): VoterState {
    return this.#deps.state;
  }

  /** Whether this voter serves the current configuration. */
  get active(): boolean {
    const { state, rules, membership } = this.#deps;
    return state.activeCfg === membership.config.number && rules.answersFor(state.disk, membership.config);
  }

  quarantineMs(now: Now): number {
    return Math.max(0, voterRemainingMs(this.#deps.state.quarantineUntil, now));
  }

  /**
   * Lets the lease extender continue the leases that this voter or its standby granted before this agent run. The
   * quarantine takes the place of their grants, because nobody is fenced until it ends (protocol, step 24).
   */
  extendForgottenLeases(now: Now): void {
    const { state, rules, membership, outbox } = this.#deps;
    const { number: cfg, profile } = membership.config;
    if (!this.#serves(cfg) || !rules.standby.extendsInQuarantine()) return;
    const terms = { cfg, grantMs: rules.grantMs(profile) };
    const expires = earlier(state.quarantineUntil, after(now, terms.grantMs));
    for (const [host, known] of state.hosts) {
      const { inc, nonce } = known;
      if (rules.standby.grants(known, inc, nonce))
        outbox.commandExtender({ kind: "grant", grant: { ...terms, host, inc, nonce, expires } });
    }
  }

  /** Treats a standby's request for an expired grant as a RENEW of the stored incarnation (protocol, step 24). */
  resumeGrant(host: HostId, lease: LeaseName, now: Now): void {
    const { state, rules, membership } = this.#deps;
    const known = state.hosts.get(host);
    const isGrantable = known !== undefined && rules.standby.grants(known, lease.inc, lease.nonce);
    if (this.#serves(lease.cfg) && rules.standby.resumes(isGrantable))
      grantLease(this.#deps, membership.config, host, lease, now);
  }

  #serves(cfg: number): boolean {
    return this.active && this.state.activeCfg === cfg && (this.state.sealed?.number ?? 0) <= cfg;
  }

  tick(now: Now): void {
    this.#snapshots.tick(now);
    this.#recordServedQuarantine(now);
  }

  /** Persists that a previous, longer profile's leases have ended, so later restarts wait only the current D_A. */
  #recordServedQuarantine(now: Now): void {
    const { rules, membership, outbox } = this.#deps;
    const { number: cfg, profile, quarantineMs = 0 } = membership.config;
    if (this.#servedCfg === cfg || quarantineMs <= grantMs(profile) || !this.active) return;
    if (!rules.hasServedQuarantine(this.quarantineMs(now))) return;
    this.#servedCfg = cfg;
    outbox.persist({ kind: "voter-quarantine-served", value: { cfg } });
  }

  /** Handles one request. Some requests deliberately get no reply. */
  handle(from: HostId, request: VoterRequest, now: Now): void {
    const { outbox } = this.#deps;
    const reply = isServed(request) ? this.#serve(from, request, now) : this.#change(request, now);
    if (reply !== undefined) outbox.send(from, reply);
  }

  /** Serves only the configuration that this voter was activated for, and never once sealed. */
  #serve(from: HostId, request: Served, now: Now): Message | undefined {
    const { state, rules, membership } = this.#deps;
    const { config } = membership;
    if (state.sealed !== undefined && state.sealed.number > request.cfg && !rules.answersWhenSealed())
      return membership.notice(state.sealed, true);
    if (request.cfg < config.number && !rules.answersWhenSealed()) return membership.notice(config, false);
    if (!this.active || (request.cfg !== config.number && !rules.answersWhenSealed())) return undefined;
    const { fleet, cfg, life } = request;
    const header = { fleet, cfg, life, voter: state.disk };
    switch (request.kind) {
      case "renew": {
        const verdict = onRenew(this.#deps, config, from, request, now);
        if (lacksOrders(this.#deps, from, request))
          this.#deps.outbox.send(from, {
            ...header,
            kind: "hold-reply",
            attempt: 0,
            granted: false,
            orders: state.holds.list(now),
            ...state.holds.stops.forMessage(now),
          });
        const late = this.#late.list(config, now);
        // The most frequent message: a spread would make it several times as costly to build.
        const { inc, attempt } = request;
        return { fleet, cfg, life, voter: state.disk, kind: "renew-reply", inc, attempt, verdict, late };
      }
      case "hold": {
        const granted = onHold(this.#deps, config, from, request, now);
        const orders = [...state.holds.list(now), ...state.holds.endsOf(request.orders)];
        const stops = state.holds.stops.forReply(request.stops, now);
        const caveat = withholdsLeases(this.#deps, config, now) && { withholdsLeases: true as const };
        return { ...header, kind: "hold-reply", attempt: request.attempt, granted, orders, ...stops, ...caveat };
      }
      case "prepare":
        if (request.ballot.host !== from) return undefined;
        return { ...header, kind: "prepare-reply", ballot: request.ballot, ...onPrepare(this.#deps, request, now) };
      case "accept":
        if (request.ballot.host !== from) return undefined;
        return { ...header, kind: "accept-reply", ballot: request.ballot, results: onAccept(this.#deps, request) };
      case "fence": {
        const verdict = onFence(this.#deps, from, request, now);
        return { ...header, kind: "fence-reply", host: request.host, inc: request.inc, verdict };
      }
    }
  }

  /** Handles the requests of a voter change (protocol, step 11). */
  #change(request: Exclude<VoterRequest, Served>, now: Now): Message | undefined {
    const mayEnd = this.#deps.rules.maySeal(this.state.long.holders(now).length);
    switch (request.kind) {
      case "propose-config": {
        const { rules } = this.#deps;
        const { next } = request;
        const covers = next === undefined || rules.coversQuarantine(rules.quarantineMs(next), this.quarantineMs(now));
        return mayEnd && covers ? onProposeConfig(this.#deps, request) : undefined;
      }
      case "seal": {
        const reply = mayEnd ? onSeal(this.#deps, request) : undefined;
        return reply?.kind === "seal-reply" ? { ...reply, ...this.state.holds.stops.forMessage(now) } : reply;
      }
      case "snapshot":
        return this.#snapshots.handle(request, now);
      case "install":
        return onInstall(this.#deps, request);
      case "activate": {
        const before = this.state.activeCfg;
        const reply = onActivate(this.#deps, request, now);
        if (this.state.activeCfg !== before) this.#snapshots.forget();
        return reply;
      }
    }
  }
}

const served = ["renew", "hold", "prepare", "accept", "fence"] as const;
type Served = Extract<VoterRequest, { readonly kind: (typeof served)[number] }>;

function isServed(request: VoterRequest): request is Served {
  return served.some((kind) => kind === request.kind);
}
