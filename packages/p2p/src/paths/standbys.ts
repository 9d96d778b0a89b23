import type { Connection } from "@libp2p/interface";
import { dialedAddress } from "../discovery/addresses.ts";
import type { AwakeClock } from "../failure-detection/awake-clock.ts";
import type { PeerRecord } from "../failure-detection/peer-record.ts";
import { dialMaxMs } from "../peer-limits.ts";
import type { PeerTiming } from "../peer-timing.ts";
import { pathsMax } from "../schemas/path-schema.ts";
import type { PeerLink } from "../transport/peer-link.ts";
import type { PingChannel } from "./ping-channel.ts";

const unprovenBackoffMs = 30_000;

export interface StandbysDependencies {
  readonly clock: AwakeClock;
  readonly timing: PeerTiming;
  readonly record: PeerRecord;
  readonly dial: (address: string, signal: AbortSignal) => Promise<PingChannel>;
  readonly hasWorked: (address: string) => boolean;
  readonly onState: (address: string, isUp: boolean) => void;
  readonly onBroken: (connection: Connection) => void;
}

interface Standby {
  readonly channel: PingChannel;
  /** When the peer was found to respond on the link but not on this standby. */
  overdueMs?: number | undefined;
  /** When the peer responded on this standby while the link was unresponsive or closed. */
  provenMs?: number | undefined;
}

interface Redial {
  nextMs: number;
  failures: number;
  limit?: AbortController | undefined;
}

/**
 * The idle connections to one peer: one for each address that the link does not use. The host that dials the link also
 * dials the standbys, and pings each once per lease duration. Both sides ping them as soon as the link is unresponsive.
 */
export class Standbys {
  readonly #deps: StandbysDependencies;
  readonly #all = new Map<Connection, Standby>();
  readonly #redials = new Map<string, Redial>();

  constructor(deps: StandbysDependencies) {
    this.#deps = deps;
  }

  has(connection: Connection): boolean {
    return this.#all.has(connection);
  }

  add(channel: PingChannel): void {
    const [oldest] = this.#all.values();
    if (oldest !== undefined && this.#all.size >= 2 * pathsMax) this.#close(oldest, "too many standby connections");
    this.#all.set(channel.connection, { channel });
  }

  /** Records that the link now uses this connection, and returns whether it was a standby. */
  promote(connection: Connection): boolean {
    for (const standby of this.#all.values()) standby.provenMs = undefined;
    for (const redial of this.#redials.values()) Object.assign(redial, { nextMs: 0, failures: 0 });
    return this.#all.delete(connection);
  }

  /** Whether the peer has responded on a standby, and the link has stayed unresponsive for half a tick since. */
  isLinkBypassed(nowMs: number): boolean {
    const dueMs = nowMs - this.#deps.timing.tickMs / 2;
    return [...this.#all.values()].some(({ provenMs }) => provenMs !== undefined && provenMs <= dueMs);
  }

  /** Returns a working standby for a new link, `pending` if a standby may still respond, or undefined. */
  candidate(): Connection | "pending" | undefined {
    const dialed = this.#dialed();
    const proven = dialed.find(({ provenMs }) => provenMs !== undefined);
    return proven?.channel.connection ?? (dialed.length > 0 ? "pending" : undefined);
  }

  watch(link: PeerLink | undefined, nowMs: number): void {
    const { record } = this.#deps;
    const isLinkResponsive = link !== undefined && record.state === "up" && record.suspectedMs === undefined;
    for (const standby of this.#all.values()) {
      if (!standby.channel.isOpen) this.#close(standby, "its stream ended");
      else if (isLinkResponsive) this.#watchIdle(standby, nowMs);
      else this.#watchNeeded(standby, link !== undefined, nowMs);
    }
  }

  maintain(addresses: readonly string[], link: PeerLink, nowMs: number): void {
    const inUse = dialedAddress(link.connection.remoteAddr);
    const missing = new Set(addresses.filter((address) => address !== inUse));
    if (addresses.includes(inUse)) this.#deps.onState(inUse, true);
    for (const standby of this.#dialed()) {
      const address = dialedAddress(standby.channel.connection.remoteAddr);
      if (missing.delete(address)) this.#deps.onState(address, true);
      else this.#close(standby, "no longer needed");
    }
    for (const [address, { limit }] of this.#redials) {
      if (missing.has(address)) continue;
      limit?.abort();
      this.#redials.delete(address);
    }
    for (const address of missing) {
      const redial = this.#redials.get(address) ?? { nextMs: 0, failures: 0 };
      this.#redials.set(address, redial);
      if (redial.limit === undefined && nowMs >= redial.nextMs) void this.#dial(address, redial);
    }
  }

  abortDials(): void {
    for (const { limit } of this.#redials.values()) limit?.abort();
  }

  #dialed(): Standby[] {
    return [...this.#all.values()].filter(
      ({ channel }) => channel.isOpen && channel.connection.direction === "outbound",
    );
  }

  #watchIdle(standby: Standby, nowMs: number): void {
    const { timing, record, onBroken, onState } = this.#deps;
    const { channel } = standby;
    const isDialed = channel.connection.direction === "outbound";
    standby.provenMs = undefined;
    if (channel.pingedMs === undefined) {
      standby.overdueMs = undefined;
      if (nowMs - channel.receivedMs >= timing.standbyMs * (isDialed ? 1 : 3)) void channel.ping();
      return;
    }
    // A busy peer responds late on both connections, in either order, so wait for two further frames on the link.
    const linkReceivedMs = nowMs - record.silentMs(nowMs);
    if (linkReceivedMs - channel.pingedMs > timing.suspectMs) standby.overdueMs ??= nowMs;
    if (standby.overdueMs === undefined || linkReceivedMs - standby.overdueMs < timing.beatMs / 2) return;
    this.#close(standby, "no answer to a ping");
    if (!isDialed) return;
    onBroken(channel.connection);
    onState(dialedAddress(channel.connection.remoteAddr), false);
  }

  #watchNeeded(standby: Standby, hasLink: boolean, nowMs: number): void {
    const { channel } = standby;
    if (channel.pingedMs === undefined) {
      if (standby.provenMs === undefined) void this.#verify(standby);
    } else if (!hasLink && nowMs - channel.pingedMs > this.#deps.timing.connectMs) {
      this.#close(standby, "no answer to a ping");
    }
  }

  /** By the second round trip, a peer that was only busy has also responded to the probe on its link. */
  async #verify(standby: Standby): Promise<void> {
    const { channel } = standby;
    if ((await channel.ping()) && (await channel.ping())) standby.provenMs = this.#deps.clock.nowMs;
  }

  async #dial(address: string, redial: Redial): Promise<void> {
    const { clock, timing, dial, hasWorked, onState } = this.#deps;
    redial.limit = new AbortController();
    const signal = AbortSignal.any([redial.limit.signal, AbortSignal.timeout(dialMaxMs)]);
    try {
      this.add(await dial(address, signal));
    } catch {
      // A handshake timeout indicates a busy peer, not a failed path.
      if (!signal.aborted) onState(address, false);
    } finally {
      const backoffMaxMs = hasWorked(address) ? timing.standbyMs / 2 : unprovenBackoffMs;
      redial.nextMs = clock.nowMs + Math.min(backoffMaxMs, timing.connectMs * 2 ** redial.failures);
      redial.failures += 1;
      redial.limit = undefined;
    }
  }

  #close({ channel }: Standby, why: string): void {
    this.#all.delete(channel.connection);
    channel.close(why);
  }
}
