/**
 * Extends valid leases from a separate thread, so that nothing else the agent does can delay them (protocol, step 17).
 *
 * It never begins a lease, at the holder or at the voter, and so has nothing to persist. It sends nothing while
 * ordinary renewals are known to be on time.
 */

import type {
  ExtendedLease,
  ExtenderCommand,
  ExtenderReport,
  Extension,
  Grant,
  OwnLease,
  ProbeResponse,
} from "../base/extender-types.ts";
import { firstEndedAttempt, firstStandbyAttempt } from "../base/standby-types.ts";
import { after, holderRemainingMs, later, type Now } from "../base/time.ts";
import type { HostId, VoterId } from "../base/types.ts";
import { productionRules, type Rules } from "../rules/rules.ts";

export interface ExtenderPorts {
  now(): Now;
  /** Requests a call of `wake` at this boot time; replaces the previous request. */
  wakeAt(bootMs: number, now: Now): void;
  /** Returns every command that the protocol machine has issued up to this call. */
  takeCommands(): readonly ExtenderCommand[];
  /** The report must be visible to any `takeReports` that begins after this call. */
  report(report: ExtenderReport): void;
  /** Passes the extended deadline to the dead-man. */
  publish(lease: ExtendedLease): void;
  send(to: HostId, request: Extension): void;
  /** Ends an agent that is stuck while its lease is still valid, so that the standby takes over. */
  endAgent?(): void;
}

/** A renewal is late after this many renewal periods. Voters list a host as late after 1.5. */
const latePeriods = 1.25;
/** A late lease is requested this often per T_fence, so that it is extended as soon as a link returns. */
const attemptsPerLease = 40;

interface Attempt {
  readonly sentAt: Now;
  readonly acks: VoterId[];
}

export class LeaseExtender {
  readonly #ports: ExtenderPorts;
  readonly #rules: Rules;
  readonly #grants = new Map<HostId, Grant>();
  /** The newest request granted to each host. An older request is a replay. */
  readonly #granted = new Map<HostId, Extension>();
  readonly #attempts = new Map<number, Attempt>();
  #responses: readonly ProbeResponse[] = [];
  #own: OwnLease | undefined;
  #giveUpMs = 0;
  #lastAttempt: number;
  #retryMs = 0;

  constructor(ports: ExtenderPorts, rules: Rules = productionRules, lastAttempt = 0) {
    this.#lastAttempt = lastAttempt;
    this.#ports = ports;
    this.#rules = rules;
  }

  get hasLease(): boolean {
    return this.#own !== undefined && !this.#rules.holderPassed(this.#own.validUntil, this.#ports.now());
  }

  /** Call when the timer fires and when commands arrive. */
  wake(): void {
    const now = this.#ports.now();
    this.#takeCommands();
    const own = this.#own;
    if (own === undefined || this.#rules.holderPassed(own.validUntil, now)) return;
    if (now.bootMs >= this.#giveUpMs) {
      this.#ports.endAgent?.();
      return;
    }
    const { fenceMs, renewMs, pollMs } = own.profile;
    const remainingMs = holderRemainingMs(own.validUntil, now);
    // A lease from a longer profile does not show whether renewals are late, and outlasts the voters' new grants.
    const outlastsGrants = remainingMs > fenceMs + pollMs;
    const lateMs = outlastsGrants ? now.bootMs : now.bootMs + remainingMs - fenceMs + latePeriods * renewMs;
    const dueMs = Math.max(lateMs, this.#retryMs);
    if (dueMs <= now.bootMs) {
      this.#retryMs = now.bootMs + (outlastsGrants ? renewMs : fenceMs / attemptsPerLease);
      this.#request(own, now);
    }
    this.#ports.wakeAt(Math.max(dueMs, this.#retryMs), now);
  }

  /** Handles a message whose sender is authenticated. Returns the reply if it is a request that is granted. */
  receive(from: HostId, message: Extension): Extension | undefined {
    if (message.kind === "extend") return this.#onRequest(from, message);
    this.#onReply(from, message);
    return undefined;
  }

  /** Lets a standby's further requests say that the tools of its agent's jobs have ended. */
  reportEnd(): void {
    if (this.#lastAttempt < firstEndedAttempt)
      this.#lastAttempt = firstEndedAttempt + Math.ceil(this.#ports.now().monoMs);
  }

  /**
   * Returns the text of the reply to a probe. The main thread prepares the response to a query for the probe's next
   * repetition. Until then the query is echoed, as earlier releases always do.
   */
  respond(from: HostId, query: string): string {
    if (query === "") return query;
    this.#takeCommands();
    this.#ports.report({ kind: "query", host: from, query });
    const { bootMs } = this.#ports.now();
    this.#responses = this.#responses.filter(({ untilMs }) => untilMs > bootMs);
    return this.#responses.findLast((each) => each.host === from && each.query === query)?.response ?? query;
  }

  #takeCommands(): void {
    for (const command of this.#ports.takeCommands()) {
      if (command.kind === "own") this.#setOwnLease(command.lease, command.giveUpMs ?? 0);
      else if (command.kind === "grant") this.#addGrant(command.grant);
      else if (command.kind === "response") this.#responses = [...this.#responses, command];
      else if (command.host === undefined) this.#grants.clear();
      else this.#grants.delete(command.host);
    }
  }

  #setOwnLease(lease: OwnLease | undefined, giveUpMs: number): void {
    const before = this.#own;
    this.#giveUpMs = giveUpMs;
    if (lease?.cfg !== before?.cfg || lease?.inc !== before?.inc) this.#attempts.clear();
    const isNewer = before?.inc === lease?.inc && (before?.validUntil.bootMs ?? 0) > (lease?.validUntil.bootMs ?? 0);
    this.#own = lease && before && isNewer ? { ...lease, validUntil: before.validUntil } : lease;
  }

  #addGrant(grant: Grant): void {
    const before = this.#grants.get(grant.host);
    const expires =
      before !== undefined && isSameLease(before, grant) ? later(before.expires, grant.expires) : grant.expires;
    this.#grants.set(grant.host, { ...grant, expires });
  }

  #request({ cfg, inc, nonce, life, voters }: OwnLease, now: Now): void {
    this.#lastAttempt += 1;
    const attempt = this.#lastAttempt;
    this.#attempts.delete(attempt - attemptsPerLease);
    this.#attempts.set(attempt, { sentAt: now, acks: [] });
    for (const { host } of voters) this.#ports.send(host, { kind: "extend", cfg, inc, nonce, life, attempt });
  }

  /** Protocol step 3 applies to an extension as it does to a renewal. */
  #onReply(from: HostId, reply: Extension): void {
    const own = this.#own;
    const attempt = this.#attempts.get(reply.attempt);
    const voter = own?.voters.find(({ host }) => host === from)?.voter;
    if (own === undefined || attempt === undefined || voter === undefined) return;
    const rules = this.#rules;
    if (!rules.acceptsReply(reply.life, own.life) || !isSameLease(own, reply)) return;
    attempt.acks.push(voter);
    const voters = own.voters.map((each) => each.voter);
    if (!rules.isQuorum(voters, attempt.acks)) return;
    const now = this.#ports.now();
    const deadline = after(rules.leaseStart(attempt.sentAt, now), own.profile.fenceMs);
    // After a gap the guests were paused. The protocol machine must notice that, so it regains the lease itself.
    if (rules.holderPassed(own.validUntil, now) || deadline.bootMs <= own.validUntil.bootMs) return;
    this.#own = { ...own, validUntil: deadline };
    const lease = { bootId: own.bootId, inc: own.inc, deadline };
    this.#ports.publish(lease);
    this.#ports.report({ kind: "own", ...lease });
  }

  /**
   * The voter runs on another thread, and no lock is shared. The voter reads the clock and then the reports; this
   * method reports and then reads the clock. So if the old grant has not expired at that second reading, the voter
   * learns of the new grant before it can see the old one expire.
   */
  #onRequest(from: HostId, request: Extension): Extension | undefined {
    const now = this.#ports.now();
    this.#takeCommands();
    const grant = this.#grants.get(from);
    if (grant === undefined || !isSameLease(grant, request)) return this.#reportLapsed(from, request);
    const reply: Extension = { ...request, kind: "extended" };
    const last = this.#granted.get(from);
    const age =
      last === undefined || !isSameLease(last, request)
        ? -1
        : last.life - request.life || last.attempt - request.attempt;
    // A duplicate that arrived over a second network is answered there too.
    if (age >= 0) return age === 0 ? reply : undefined;
    if (!this.#rules.extendsGrant(grant.expires, now)) return this.#reportLapsed(from, request);
    const expires = later(grant.expires, after(now, grant.grantMs));
    const origin = request.attempt >= firstStandbyAttempt && { isStandby: true as const };
    this.#ports.report({ kind: "grant", host: from, cfg: grant.cfg, inc: grant.inc, expires, ...origin });
    if (!this.#rules.extendsGrant(grant.expires, this.#ports.now())) return undefined;
    this.#grants.set(from, { ...grant, expires });
    this.#granted.set(from, request);
    if (request.attempt >= firstEndedAttempt && (last?.life !== request.life || last.attempt < firstEndedAttempt))
      this.#ports.report({ kind: "run-ended", host: from, run: { inc: request.inc, life: request.life } });
    return reply;
  }

  /** A standby cannot renew. Only the main thread knows of fences, so it decides whether the grant is resumed. */
  #reportLapsed(host: HostId, { cfg, inc, nonce, attempt }: Extension): undefined {
    if (attempt >= firstStandbyAttempt) this.#ports.report({ kind: "lapsed", host, cfg, inc, nonce });
  }
}

function isSameLease(a: Pick<Grant, "cfg" | "inc" | "nonce">, b: Pick<Grant, "cfg" | "inc" | "nonce">): boolean {
  return a.cfg === b.cfg && a.inc === b.inc && a.nonce === b.nonce;
}
