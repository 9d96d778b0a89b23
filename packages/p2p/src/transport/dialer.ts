import type { HostId } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Connection } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { hostOf } from "../discovery/addresses.ts";
import type { AwakeClock } from "../failure-detection/awake-clock.ts";
import { abortConnections } from "../failure-detection/silent-links.ts";
import { dialMaxMs, dialMs, timeoutScale } from "../peer-limits.ts";
import type { Member } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";
import type { PeerTiming } from "../peer-timing.ts";
import { connectRace } from "./connect-race.ts";
import type { PeerNode } from "./libp2p-node.ts";
import type { PeerLinks } from "./peer-links.ts";
import { isWrongKey } from "./wrong-key.ts";

const initialBackoffMs = 100;
/** Short, because a dial costs only a millisecond and a healed partition must be noticed immediately. */
const backoffMaxMs = 400;
/** With more unreachable hosts, dials are staggered: their cost adds up in a booting or partitioned fleet. */
const staggerThreshold = 4;
const staggerMaxMs = 8_000;
/** Backoff for a host that responded but is unusable: wrong key, wrong fleet or no common protocol version. */
const incompatibleBackoffMs = 30_000;

interface Attempt {
  /** The member's key and addresses. A change to either resets this state. */
  readonly target: string;
  /** Earliest time of the next dial, by the `AwakeClock`. */
  nextMs: number;
  /** Random multiplier of the stagger interval, with mean 1, which spreads dials evenly over time. */
  staggerFactor: number;
  failures: number;
  /** Whether the member had a link in this agent run and has lost it. */
  isLost?: boolean;
  /** Until this time, connections are raced and failures are retried without backoff. */
  urgentUntilMs: number;
  /** Number of consecutive dials that timed out although something responded. */
  timeouts: number;
  dial: Dial | undefined;
}

interface Dial {
  readonly waitMs: number;
  untilMs: number;
  readonly limit: AbortController;
}

export interface DialerDependencies {
  readonly node: PeerNode;
  readonly links: PeerLinks;
  readonly tally: PeerTally;
  /** Measures backoff and timeouts. Stalls of this process do not count, so an overloaded host dials less often. */
  readonly clock: AwakeClock;
  readonly timing: PeerTiming;
  /** Open connections that are neither standbys nor probes. */
  readonly connections: (member: Member) => readonly Connection[];
  /** Returns a working standby connection, or `pending` while a standby is being checked. */
  readonly standby: (member: Member) => Connection | "pending" | undefined;
  readonly isDialed: (member: Member) => boolean;
  readonly addressesOf: (member: Member) => readonly string[];
  /** Returns why an early retry is pointless for a member that responds but shares no protocol, or undefined. */
  readonly diagnose: (member: Member) => Promise<string | undefined>;
}

export class Dialer {
  readonly #deps: DialerDependencies;
  readonly #attempts = new Map<HostId, Attempt>();
  /** When a lost link last recovered. Other members may be reachable again too, so their dials are not staggered. */
  #healedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: DialerDependencies) {
    this.#deps = deps;
  }

  succeeded(member: Member): void {
    const attempt = this.#attempt(member);
    if (attempt.isLost === true) this.#healedMs = this.#deps.clock.nowMs;
    attempt.isLost = false;
    attempt.failures = 0;
    attempt.timeouts = 0;
  }

  /** Schedules a redial for a lost link. A small jitter keeps the whole fleet from dialing at the same time. */
  lost(member: Member): void {
    const attempt = this.#attempt(member);
    attempt.isLost = true;
    const { clock, timing, standby } = this.#deps;
    attempt.urgentUntilMs = clock.nowMs + timing.urgentMs;
    attempt.nextMs = clock.nowMs + (standby(member) === undefined ? initialBackoffMs * Math.random() : 0);
  }

  stop(): void {
    for (const { dial } of this.#attempts.values()) dial?.limit.abort();
  }

  tick(members: readonly Member[]): void {
    const now = this.#deps.clock.nowMs;
    for (const { dial } of this.#attempts.values()) if (dial !== undefined && now > dial.untilMs) dial.limit.abort();
    const { links, isDialed: isDialled } = this.#deps;
    const missing = members.filter((member) => links.get(member.hostId) === undefined && isDialled(member));
    const staggerMs = Math.min(staggerMaxMs, backoffMaxMs * Math.max(0, missing.length - staggerThreshold));
    for (const member of missing) {
      const attempt = this.#attempt(member);
      const isStaggered = attempt.failures > 1 && attempt.nextMs > this.#healedMs + backoffMaxMs;
      if (attempt.dial !== undefined || now < attempt.nextMs + (isStaggered ? staggerMs * attempt.staggerFactor : 0))
        continue;
      if (this.#deps.standby(member) === "pending") continue;
      attempt.staggerFactor = 2 * Math.random();
      const waitMs = Math.min(dialMaxMs, dialMs * 2 ** attempt.timeouts) * timeoutScale(members.length);
      attempt.dial = { waitMs, untilMs: now + waitMs, limit: new AbortController() };
      void this.#dial(member, attempt, attempt.dial, timeoutScale(members.length));
    }
  }

  #attempt({ hostId, peerId, addresses }: Member): Attempt {
    const known = this.#attempts.get(hostId);
    const target = [peerId, ...addresses].join(" ");
    if (known?.target === target) return known;
    known?.dial?.limit.abort();
    const created: Attempt = {
      target,
      nextMs: 0,
      urgentUntilMs: 0,
      staggerFactor: 0,
      failures: 0,
      timeouts: 0,
      dial: undefined,
    };
    this.#attempts.set(hostId, created);
    return created;
  }

  async #dial(member: Member, attempt: Attempt, dial: Dial, scale: number): Promise<void> {
    const { links, tally, clock } = this.#deps;
    const { signal } = dial.limit;
    tally.count("dialled");
    let backoffMs = Math.min(
      backoffMaxMs,
      initialBackoffMs * (this.#isUrgent(attempt) ? scale : 2 ** attempt.failures),
    );
    try {
      const standby = this.#deps.standby(member);
      if (typeof standby === "object") await this.#promote(standby, member, signal);
      else await links.open(await this.#connect(member, attempt, dial, scale), member, signal);
    } catch (error) {
      tally.count("dial-failed");
      if (signal.aborted) attempt.timeouts += 1;
      if (isWrongKey(error)) {
        const text = `the machine at ${member.hostId}'s address has a different key`;
        tally.warn("wrong-key", text, member.hostId);
        backoffMs = incompatibleBackoffMs;
      } else if (nameOf(error) === "UnsupportedProtocolError") {
        if ((await this.#deps.diagnose(member)) !== undefined) backoffMs = incompatibleBackoffMs;
      } else if (attempt.failures === 0) {
        tally.info("dial-failed", `${member.hostId} cannot be reached: ${reasonOf(error)}`, member.hostId);
      }
    } finally {
      attempt.failures += 1;
      attempt.dial = undefined;
      attempt.nextMs = clock.nowMs + backoffMs * (0.5 + Math.random() / 2);
    }
  }

  #isUrgent({ timeouts, urgentUntilMs }: Attempt): boolean {
    return timeouts === 0 && this.#deps.clock.nowMs < urgentUntilMs;
  }

  async #promote(standby: Connection, member: Member, signal: AbortSignal): Promise<void> {
    const { links, tally } = this.#deps;
    try {
      await links.open(standby, member, signal);
    } catch (error) {
      abortConnections([standby], "the link could not be opened");
      throw error;
    }
    tally.warn("path-switched", `the link to ${member.hostId} moved to ${hostOf(standby.remoteAddr)}`, member.hostId);
  }

  async #connect(member: Member, attempt: Attempt, dial: Dial, scale: number): Promise<Connection> {
    const { node, clock, timing, connections, addressesOf } = this.#deps;
    const { signal } = dial.limit;
    const existing = connections(member).find(({ status }) => status === "open");
    if (existing !== undefined) return existing;
    const addresses = addressesToDial(addressesOf(member), attempt).map((address) =>
      multiaddr(`${address}/p2p/${member.peerId}`),
    );
    if (this.#isUrgent(attempt)) {
      // Each SYN has its own timeout, so the dial's timeout starts with the handshake.
      dial.untilMs = Number.POSITIVE_INFINITY;
      const onOpen = () => {
        dial.untilMs = clock.nowMs + dial.waitMs;
      };
      const mayStart = () => this.#isUrgent(attempt);
      try {
        const intervalMs = timing.synMs * scale;
        return await connectRace(node.services.connect, addresses, { signal, intervalMs, mayStart, onOpen });
      } catch (error) {
        // A failed handshake may mean a different machine at one address, so fall through and try the others.
        if (signal.aborted || addresses.length === 1 || !Number.isFinite(dial.untilMs)) throw error;
      }
    }
    // Without `force`, libp2p would return a standby or a probe.
    return node.dial(addresses, { signal, force: true });
  }
}

/** After a timeout, dials one address per attempt, in rotation, so that a stalling one cannot use up every dial. */
function addressesToDial(all: readonly string[], { timeouts, failures }: Attempt): readonly string[] {
  const one = timeouts > 0 ? all[failures % all.length] : undefined;
  return one === undefined ? all : [one];
}

function nameOf(error: unknown): string {
  return error instanceof Error ? error.name : "";
}
