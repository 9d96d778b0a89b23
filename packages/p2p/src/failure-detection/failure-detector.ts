import type { Connection } from "@libp2p/interface";
import type { Member, PeerDown } from "../peer-network.ts";
import { type PeerTiming, suspicionMs } from "../peer-timing.ts";
import type { PeerLinks } from "../transport/peer-links.ts";
import type { AwakeClock } from "./awake-clock.ts";
import type { PeerRecord } from "./peer-record.ts";
import { SilentLinks, type SilentLinksDependencies } from "./silent-links.ts";
import type { Suspicions } from "./suspicions.ts";

/** A peer whose link is replaced within this time is not reported down. */
const replaceMs = 200;

export interface FailureDetectorDependencies extends Pick<SilentLinksDependencies, "onBroken"> {
  readonly clock: AwakeClock;
  readonly timing: PeerTiming;
  readonly links: PeerLinks;
  readonly suspicions: Suspicions;
  readonly records: () => Iterable<PeerRecord>;
  readonly connections: (member: Member) => readonly Connection[];
  /** Whether the member has no standby connection, but another address that a redial may reach. */
  readonly hasUntriedAddress: (member: Member) => boolean;
  readonly onDown: (event: PeerDown) => void;
}

export class FailureDetector {
  readonly #deps: FailureDetectorDependencies;
  readonly #silent: SilentLinks;
  #due: NodeJS.Timeout | undefined;

  constructor(deps: FailureDetectorDependencies) {
    this.#deps = deps;
    this.#silent = new SilentLinks(deps);
  }

  /** Checks every peer, and schedules an extra check for a deadline that falls before the next tick. */
  check(now: number): void {
    const { clock, timing, suspicions, records } = this.#deps;
    clearTimeout(this.#due);
    let dueMs = Number.POSITIVE_INFINITY;
    for (const record of records()) {
      this.#checkPeer(record, now);
      if (record.state === "up") dueMs = Math.min(dueMs, suspicions.dueMs(record, now));
    }
    if (dueMs - now >= timing.tickMs) return;
    // Add a millisecond, so that the deadline has passed when the timer fires.
    this.#due = setTimeout(() => this.check(clock.nowMs), Math.max(0, dueMs - now) + 1).unref();
  }

  reportDown(record: PeerRecord, reason: PeerDown["reason"]): void {
    const { clock, suspicions, onDown } = this.#deps;
    const now = clock.nowMs;
    const event = record.down(now, reason, suspicions.sinceMs(record, now));
    if (event !== undefined) onDown(event);
  }

  stop(): void {
    clearTimeout(this.#due);
  }

  #checkPeer(record: PeerRecord, now: number): void {
    const { links, suspicions } = this.#deps;
    if (record.state === "down") {
      suspicions.checkDownPeer(record, now);
      if (links.get(record.member.hostId)?.hello !== undefined) this.#silent.check(record, now);
    } else if (record.state === "up" && suspicions.hasTimedOut(record, now)) {
      this.reportDown(record, "silent");
      this.#silent.check(record, now);
    } else if (record.lostMs !== undefined && now - record.lostMs > replaceMs) {
      this.reportDown(record, "closed");
    } else {
      this.#checkLink(record, now);
    }
  }

  /** Closes a broken link before its peer is down, where waiting would only cost lease time. */
  #checkLink(record: PeerRecord, now: number): void {
    const { links, timing, hasUntriedAddress } = this.#deps;
    const link = links.get(record.member.hostId);
    if (link === undefined) return;
    if (record.suspectedMs !== undefined) {
      if (hasUntriedAddress(record.member))
        void this.#silent.closeIfRetransmitting(record, link.connection, now, timing.tickMs / 2);
    } else if (link.unechoedMs > suspicionMs(timing, links.heartbeatIntervalMs)) {
      // Only the outbound direction may be blocked, as by an MTU black hole. The peer then assumes that this host is
      // busy and keeps the connection.
      void this.#silent.closeIfRetransmitting(record, link.connection, now, timing.confirmMs);
    }
  }
}
