import type { HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection } from "@libp2p/interface";
import { crowding } from "../peer-limits.ts";
import type { Member } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";

/** Interval between checks, in ms. */
export const guardMs = 500;
/** A peer that once was whole may lack a stream for this long. Milliseconds. */
const lackMs = 1_000;
/** The longest timeout for a peer that was repeatedly disconnected and never had all its streams, in ms. */
const lackMaxMs = 32_000;

export interface StreamGuardDependencies {
  readonly tally: PeerTally;
  /** Time that setting up a stream may take; a fresh connection has as much more. Milliseconds. */
  readonly negotiationMs: number;
  readonly connections: (member: Member) => readonly Connection[];
  /** What the member lacks: a stream, a subscription; undefined when it is whole. */
  readonly lackOf: (member: Member) => string | undefined;
  /** Asks for what is lacking once more over the connection that stands; false where that cannot be. */
  readonly reopen: (member: Member, lack: string) => boolean;
  /** Logs the cause while the connection is still open. */
  readonly diagnose: (member: Member) => Promise<unknown>;
}

interface Lack {
  sinceMs: number;
  wasWhole: boolean;
  /** Times it was cut without having become whole. */
  readonly cuts: number;
  /** What it lacks was asked for once more. */
  isReopened?: boolean;
}

/**
 * Finds connected peers that lack a stream: libp2p never reopens a gossip stream that died with another connection or
 * was closed over a bad message. Such a peer is disconnected and redialled. One that never had all streams may only be
 * overloaded, so its gossip stream is first requested again, and its timeout doubles with each disconnect.
 */
export class StreamGuard {
  readonly #deps: StreamGuardDependencies;
  readonly #lacks = new Map<HostId, Lack>();

  constructor(deps: StreamGuardDependencies) {
    this.#deps = deps;
  }

  /** Checks every peer. `nowMs` is of the awake clock, so a host that was suspended blames no peer. */
  look(members: readonly Member[], nowMs: number): void {
    for (const member of members) {
      const connections = this.#deps.connections(member);
      const known = this.#lacks.get(member.hostId) ?? { sinceMs: nowMs, wasWhole: false, cuts: 0 };
      this.#lacks.set(member.hostId, known);
      if (connections.length === 0) {
        known.sinceMs = nowMs;
        known.wasWhole = false;
        continue;
      }
      const lack = this.#deps.lackOf(member);
      if (lack === undefined) {
        this.#lacks.set(member.hostId, { sinceMs: nowMs, wasWhole: true, cuts: 0 });
        continue;
      }
      const limitMs = known.wasWhole ? lackMs : (lackMs + this.#deps.negotiationMs) * 2 ** known.cuts;
      if (nowMs - known.sinceMs <= Math.min(limitMs, lackMaxMs) * crowding(members.length)) continue;
      if (!known.wasWhole && known.isReopened !== true && this.#deps.reopen(member, lack)) {
        known.isReopened = true;
        known.sinceMs = nowMs;
        continue;
      }
      this.#lacks.set(member.hostId, { sinceMs: nowMs, wasWhole: false, cuts: known.wasWhole ? 0 : known.cuts + 1 });
      void this.#cut(member, lack, connections);
    }
  }

  async #cut(member: Member, lack: string, connections: readonly Connection[]): Promise<void> {
    await this.#deps.diagnose(member);
    this.#deps.tally.warn("guard-cut", `${member.hostId} is connected without ${lack}: reconnecting`, member.hostId);
    for (const connection of connections) connection.abort(new AgentError("ABORTED", `without ${lack}`));
  }
}
