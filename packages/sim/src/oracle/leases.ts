import type { HostId, Message, Renew, VoterId } from "@berth/claims";
import { entryOf } from "../time/map-entry.ts";
import type { ClaimOracle } from "./claims.ts";

/**
 * Derives from network traffic how long each host may let its guests execute.
 *
 * The oracle sees every renewal leave and every reply arrive. A renewal that a majority of voter disks has acknowledged
 * is valid for T_fence from when it was first sent, which is the latest deadline that a correct holder can assume.
 * After that deadline plus K and W, adjusted for clock drift, none of the host's guests may execute.
 */
interface Attempt {
  readonly life: number;
  readonly attempt: number;
  readonly sentAtMs: number;
  readonly acks: Set<VoterId>;
}

export class LeaseOracle {
  #attempts = new Map<HostId, Attempt[]>();
  #validUntil = new Map<HostId, number>();
  #extended = new Map<HostId, { readonly atMs: number; readonly cfg: number }>();
  /** For each host: the end of its long lease, and its requests for one by attempt. */
  #held = new Map<
    HostId,
    { untilMs: number; readonly asked: Map<string, { untilMs: number; readonly acks: Set<VoterId> }> }
  >();
  #stretch: number;
  #claims: ClaimOracle;
  #fenceMs: number;

  /** @param fenceMs T_fence in true time: the longest of the fleet's profiles, divided by the slowest clock rate */
  constructor(claims: ClaimOracle, fenceMs: number, stretch = 1) {
    this.#stretch = stretch;
    this.#claims = claims;
    this.#fenceMs = fenceMs;
  }

  /** The true time until which the host's last majority-acknowledged renewal is valid, or 0 if there was none. */
  renewedUntilMs(host: HostId): number {
    return this.#validUntil.get(host) ?? 0;
  }

  /** When the host sent its last request for an extension that a majority granted; negative infinity if never. */
  extendedAtMs(host: HostId): number {
    return this.#extended.get(host)?.atMs ?? Number.NEGATIVE_INFINITY;
  }

  /** The renewal period of the configuration that granted the host's last extension; 0 if there was none. */
  extendedRenewMs(host: HostId): number {
    return this.#claims.configNumbered(this.#extended.get(host)?.cfg ?? -1)?.profile.renewMs ?? 0;
  }

  validUntilMs(host: HostId): number {
    return Math.max(this.renewedUntilMs(host), this.#held.get(host)?.untilMs ?? 0);
  }

  #fenceMsOf(cfg: number): number {
    const profile = this.#claims.configNumbered(cfg)?.profile;
    return profile === undefined ? this.#fenceMs : profile.fenceMs * this.#stretch;
  }

  /** A request for a shorter lease immediately shortens the existing one. */
  #holdSent(from: HostId, hold: Extract<Message, { kind: "hold" }>, nowMs: number): void {
    const held = entryOf(this.#held, from, () => ({ untilMs: 0, asked: new Map() }));
    const untilMs = nowMs + hold.leaseMs * this.#stretch;
    for (const before of [held, ...held.asked.values()])
      before.untilMs = Math.min(before.untilMs, Math.max(untilMs, nowMs + this.#fenceMsOf(hold.cfg)));
    entryOf(held.asked, attemptKey(hold), () => ({
      untilMs: hold.leaseMs === 0 ? 0 : untilMs,
      acks: new Set<VoterId>(),
    }));
  }

  #holdGranted(to: HostId, reply: Extract<Message, { kind: "hold-reply" }>): void {
    const held = this.#held.get(to);
    const request = held?.asked.get(attemptKey(reply));
    if (held === undefined || request === undefined) return;
    if (this.#claims.majorityConfig(request.acks.add(reply.voter)) !== undefined)
      held.untilMs = Math.max(held.untilMs, request.untilMs);
  }

  sent(from: HostId, message: Message, nowMs: number): void {
    if (message.kind === "hold") this.#holdSent(from, message, nowMs);
    if (message.kind !== "renew") return;
    const attempts = entryOf(this.#attempts, from, (): Attempt[] => []);
    if (findAttempt(attempts, message) !== undefined) return;
    attempts.push({ life: message.life, attempt: message.attempt, sentAtMs: nowMs, acks: new Set() });
    while ((attempts[0]?.sentAtMs ?? nowMs) < nowMs - this.#fenceMs) attempts.shift();
  }

  /** A reply that arrives after its renewal would have expired grants no lease. */
  arrived(to: HostId, message: Message, nowMs: number): void {
    if (message.kind === "hold-reply" && message.granted) this.#holdGranted(to, message);
    if (message.kind !== "renew-reply" || message.verdict.kind !== "ack") return;
    const attempt = findAttempt(this.#attempts.get(to) ?? [], message);
    if (attempt === undefined) return;
    attempt.acks.add(message.voter);
    if (this.#claims.majorityConfig(attempt.acks) === undefined) return;
    if (attempt.attempt < 0 && attempt.sentAtMs > this.extendedAtMs(to))
      this.#extended.set(to, { atMs: attempt.sentAtMs, cfg: message.cfg });
    const untilMs = attempt.sentAtMs + this.#fenceMsOf(message.cfg);
    if (untilMs > nowMs) this.#validUntil.set(to, Math.max(this.renewedUntilMs(to), untilMs));
  }
}

function findAttempt(
  attempts: readonly Attempt[],
  { life, attempt }: Pick<Renew, "life" | "attempt">,
): Attempt | undefined {
  for (let at = attempts.length - 1; at >= 0; at--) {
    const each = attempts[at];
    if (each?.attempt === attempt && each.life === life) return each;
  }
  return undefined;
}

function attemptKey(message: Pick<Renew, "life" | "attempt">): string {
  return `${message.life}/${message.attempt}`;
}
