import type { HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection } from "@libp2p/interface";
import { timeoutScale } from "../peer-limits.ts";
import type { Member } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";

export const guardMs = 500;
/** How long a peer that had all its streams may lack one before it is disconnected. */
const missingMs = 1_000;
/** Upper bound of the growing timeout for a peer that never had all its streams. */
const missingMaxMs = 32_000;

export interface StreamGuardDependencies {
  readonly tally: PeerTally;
  readonly negotiationMs: number;
  readonly connections: (member: Member) => readonly Connection[];
  readonly missingPart: (member: Member) => string | undefined;
  /** Tries to reopen the missing stream on the existing connection. Returns false if that is not possible. */
  readonly reopen: (member: Member, missing: string) => boolean;
  /** Logs the cause while the connection is still open. */
  readonly diagnose: (member: Member) => Promise<unknown>;
}

interface StreamState {
  sinceMs: number;
  wasComplete: boolean;
  /** Number of times the peer was disconnected without ever having all its streams. */
  readonly disconnects: number;
  isReopened?: boolean;
}

/**
 * Finds connected peers that lack a stream: libp2p never reopens a gossip stream that died with another connection or
 * was closed after an invalid message. Such a peer is disconnected and redialed. A peer that never had all streams may
 * only be overloaded, so its gossip stream is first requested again, and its timeout doubles with each disconnect.
 */
export class StreamGuard {
  readonly #deps: StreamGuardDependencies;
  readonly #states = new Map<HostId, StreamState>();

  constructor(deps: StreamGuardDependencies) {
    this.#deps = deps;
  }

  /** Checks every peer. `nowMs` is from the `AwakeClock`, so a stall of this host does not count against peers. */
  check(members: readonly Member[], nowMs: number): void {
    for (const member of members) {
      const connections = this.#deps.connections(member);
      const known = this.#states.get(member.hostId) ?? { sinceMs: nowMs, wasComplete: false, disconnects: 0 };
      this.#states.set(member.hostId, known);
      if (connections.length === 0) {
        known.sinceMs = nowMs;
        known.wasComplete = false;
        continue;
      }
      const missing = this.#deps.missingPart(member);
      if (missing === undefined) {
        this.#states.set(member.hostId, { sinceMs: nowMs, wasComplete: true, disconnects: 0 });
        continue;
      }
      const limitMs = known.wasComplete ? missingMs : (missingMs + this.#deps.negotiationMs) * 2 ** known.disconnects;
      if (nowMs - known.sinceMs <= Math.min(limitMs, missingMaxMs) * timeoutScale(members.length)) continue;
      if (!known.wasComplete && known.isReopened !== true && this.#deps.reopen(member, missing)) {
        known.isReopened = true;
        known.sinceMs = nowMs;
        continue;
      }
      this.#states.set(member.hostId, {
        sinceMs: nowMs,
        wasComplete: false,
        disconnects: known.wasComplete ? 0 : known.disconnects + 1,
      });
      void this.#disconnect(member, missing, connections);
    }
  }

  async #disconnect(member: Member, missing: string, connections: readonly Connection[]): Promise<void> {
    await this.#deps.diagnose(member);
    this.#deps.tally.warn("guard-cut", `${member.hostId} is connected without ${missing}: reconnecting`, member.hostId);
    for (const connection of connections) connection.abort(new AgentError("ABORTED", `without ${missing}`));
  }
}
