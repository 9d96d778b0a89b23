import { AgentError } from "@berth/runtime/agent-error";
import type { Connection } from "@libp2p/interface";
import type { Member } from "../peer-network.ts";
import type { PeerTiming } from "../peer-timing.ts";
import { type Arrival, arrivalAt, type KernelAcks, readKernelAcks } from "./kernel-acks.ts";
import type { PeerRecord } from "./peer-record.ts";

const silence = "closed because the peer stopped responding";

export interface SilentLinksDependencies {
  readonly timing: Pick<PeerTiming, "suspectMs" | "keptMs">;
  readonly connections: (member: Member) => readonly Connection[];
  /** Before a connection is closed whose data the peer does not acknowledge. */
  readonly onBroken?: (member: Member, connection: Connection, isLarge: boolean) => void;
  /** @default the kernel's own */
  readonly readAcks?: () => Promise<KernelAcks>;
}

/**
 * Handles the connection to a peer that was declared down for its silence.
 *
 * Behind a broken path it is closed: TCP backs off so far that a new connection recovers sooner. If the peer's kernel
 * still acknowledges data, the peer is only overloaded and the connection is kept. Reconnecting costs both sides
 * twenty times as much as a heartbeat, so in an overloaded fleet it would silence more hosts.
 */
export class SilentLinks {
  readonly #deps: SilentLinksDependencies;
  #reading: Promise<KernelAcks> | undefined;

  constructor(deps: SilentLinksDependencies) {
    this.#deps = deps;
  }

  /** To be called when a peer is called down that is still connected, and at every tick as long as it is. */
  look(record: PeerRecord, nowMs: number): void {
    const { timing, connections } = this.#deps;
    if (nowMs - record.keptMs < timing.suspectMs) return;
    record.keptMs = nowMs;
    // After so long something may be stuck that no kernel knows of, such as a proxy in between.
    if (record.stateAgeMs(nowMs) >= timing.keptMs) cut(connections(record.member), silence);
    else void this.#cutIfBroken(record);
  }

  /**
   * Closes the connection of a peer that is still up, if the kernel is retransmitting on it. The kernel is asked at most once in
   * `intervalMs`.
   */
  async cutIfRetransmitting(
    record: PeerRecord,
    connection: Connection,
    nowMs: number,
    intervalMs: number,
  ): Promise<void> {
    if (nowMs - record.kernelAskedMs < intervalMs) return;
    record.kernelAskedMs = nowMs;
    const arrival = arrivalAt(await this.#acks(), connection.remoteAddr);
    if (isRepeated(arrival)) this.#cutBroken(record, connection, arrival);
  }

  #acks(): Promise<KernelAcks> {
    // All peers of a partitioned host fall silent at once, so one read serves them all.
    this.#reading ??= (this.#deps.readAcks ?? readKernelAcks)().finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  #cutBroken({ member }: PeerRecord, connection: Connection, arrival: Arrival | undefined): void {
    if (connection.status === "open") this.#deps.onBroken?.(member, connection, arrival === "repeated-large");
    cut([connection], silence);
  }

  async #cutIfBroken(record: PeerRecord): Promise<void> {
    const held = this.#deps.connections(record.member);
    const acks = await this.#acks();
    if (record.state === "up") return;
    const arrivals = held.map((connection) => ({ connection, arrival: arrivalAt(acks, connection.remoteAddr) }));
    for (const { connection, arrival } of arrivals) {
      if (isRepeated(arrival)) this.#cutBroken(record, connection, arrival);
      else if (arrival === undefined) cut([connection], silence);
    }
    // To be known in a moment: at the next tick.
    if (arrivals.some(({ arrival }) => arrival === "under-way")) record.keptMs = Number.NEGATIVE_INFINITY;
  }
}

function isRepeated(arrival: Arrival | undefined): boolean {
  return arrival === "repeated" || arrival === "repeated-large";
}

export function cut(connections: readonly Connection[], why: string): void {
  for (const connection of connections) connection.abort(new AgentError("ABORTED", why));
}
