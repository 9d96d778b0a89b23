/**
 * Failure detection by suspicion and confirmation (after SWIM, Das et al. 2002, and Lifeguard).
 *
 * An unresponsive peer is probed directly and through three other hosts. Only its own reply ends the suspicion. The
 * other replies are attached to the down event, so that a broken link is not mistaken for a dead host, but they never
 * delay the event. Failure detection never decides about guests: only the expiry of a lease does.
 */
import type { HostId } from "@berth/claims";
import type { PeerTally } from "../peer-tally.ts";
import { type PeerTiming, suspicionMs } from "../peer-timing.ts";
import type { Probe, ProbeReply } from "../schemas/frame-schema.ts";
import type { PeerLink } from "../transport/peer-link.ts";
import type { PeerLinks } from "../transport/peer-links.ts";
import type { PeerRecord } from "./peer-record.ts";

/** Number of hosts asked to probe a suspect. More than one, because some may be partitioned from it too. */
const indirectProbesMax = 3;

export interface SuspicionsDependencies {
  readonly self: HostId;
  readonly links: PeerLinks;
  readonly timing: PeerTiming;
  readonly tally: PeerTally;
  readonly record: (host: HostId) => PeerRecord | undefined;
}

export class Suspicions {
  readonly #deps: SuspicionsDependencies;

  constructor(deps: SuspicionsDependencies) {
    this.#deps = deps;
  }

  /**
   * Returns the time before which other hosts' contact with the peer is stale: too old, or not clearly later than this
   * host's last contact. When a host dies, all others last received from it within one heartbeat interval.
   */
  sinceMs(record: PeerRecord, nowMs: number): number {
    const { suspectMs, confirmMs, tickMs } = this.#deps.timing;
    const lastReceivedMs = nowMs - record.silentMs(nowMs);
    return Math.max(
      nowMs - 2 * (suspectMs + confirmMs),
      lastReceivedMs + this.#deps.links.heartbeatIntervalMs + tickMs,
    );
  }

  /** Returns the earliest time at which checking a peer that is up can change its state. */
  dueMs(record: PeerRecord, nowMs: number): number {
    const { timing, links } = this.#deps;
    const { suspectedMs } = record;
    if (suspectedMs !== undefined) return suspectedMs + timing.confirmMs;
    return nowMs - record.silentMs(nowMs) + suspicionMs(timing, links.heartbeatIntervalMs);
  }

  /** Probes the peer if it is overdue, and returns true if the probe has timed out. */
  hasTimedOut(record: PeerRecord, nowMs: number): boolean {
    const { timing, links } = this.#deps;
    if (record.suspectedMs === undefined && record.silentMs(nowMs) > suspicionMs(timing, links.heartbeatIntervalMs)) {
      this.#suspect(record, nowMs);
    }
    if (record.suspectedMs === undefined) return false;
    if (nowMs - record.indirectProbeMs > timing.confirmMs / 2) this.#probeIndirectly(record, nowMs);
    return nowMs - record.suspectedMs >= timing.confirmMs;
  }

  /** Periodically asks other hosts to probe a peer that is down. The replies are used for status output. */
  checkDownPeer(record: PeerRecord, nowMs: number): void {
    const { suspectMs, confirmMs } = this.#deps.timing;
    if (nowMs - record.indirectProbeMs > suspectMs + confirmMs) this.#probeIndirectly(record, nowMs);
  }

  /** If the target has been quiet here too, this host probes it immediately instead of waiting. */
  onProbe(from: PeerLink, { host }: Probe, nowMs: number): void {
    const { self, record, timing, links } = this.#deps;
    if (host === self) {
      from.sendProbe({ t: "probed", host, heardMs: 0 });
      return;
    }
    const target = record(host);
    if (target === undefined) return;
    const isReachable = target.state === "up" && target.suspectedMs === undefined;
    from.sendProbe({ t: "probed", host, ...(isReachable && { heardMs: target.silentMs(nowMs) }) });
    // Probe the target unless it was seen very recently, because its next heartbeat may be a long way off.
    const isStale = target.silentMs(nowMs) > timing.turnMs;
    if (isReachable && isStale && links.heartbeatIntervalMs > timing.beatMs) this.#suspect(target, nowMs);
  }

  /** Handles a probe reply. A reply about the sender itself has already counted as activity. */
  onProbeReply(from: HostId, { host, heardMs }: ProbeReply, nowMs: number): void {
    if (host === from) return;
    this.#deps.record(host)?.recordProbeReply(from, heardMs === undefined ? undefined : nowMs - heardMs);
  }

  #suspect(record: PeerRecord, nowMs: number): void {
    const { links, tally } = this.#deps;
    const { hostId } = record.member;
    record.suspectedMs = nowMs;
    tally.count("suspected");
    const link = links.get(hostId);
    if (link?.can("probe") === true) link.sendProbe({ t: "probe", host: hostId });
    this.#probeIndirectly(record, nowMs);
  }

  #probeIndirectly(record: PeerRecord, nowMs: number): void {
    const { hostId } = record.member;
    record.indirectProbeMs = nowMs;
    const others = this.#deps.links.all().filter((link) => link.member.hostId !== hostId && link.can("probe"));
    for (let asked = 0; asked < indirectProbesMax && others.length > 0; asked += 1) {
      const [link] = others.splice(Math.floor(Math.random() * others.length), 1);
      link?.sendProbe({ t: "probe", host: hostId });
    }
  }
}
