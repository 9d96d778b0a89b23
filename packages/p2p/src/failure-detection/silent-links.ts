import { AgentError } from "@berth/runtime/agent-error";
import type { Connection } from "@libp2p/interface";
import type { Member } from "../peer-network.ts";
import type { PeerTiming } from "../peer-timing.ts";
import { type DeliveryState, deliveryStateAt, type KernelAcks, readKernelAcks } from "./kernel-acks.ts";
import type { PeerRecord } from "./peer-record.ts";

const timeoutReason = "closed because the peer stopped responding";

export interface SilentLinksDependencies {
  readonly timing: Pick<PeerTiming, "suspectMs" | "keptMs">;
  readonly connections: (member: Member) => readonly Connection[];
  /** Called before closing a connection whose data the peer does not acknowledge. */
  readonly onBroken?: (member: Member, connection: Connection, isLarge: boolean) => void;
  /** @default readKernelAcks */
  readonly readAcks?: () => Promise<KernelAcks>;
}

/**
 * Handles the connection to a peer that was declared down after a timeout.
 *
 * If the path is broken, the connection is closed: TCP backs off so far that a new connection recovers sooner. If the
 * peer's kernel still acknowledges data, the peer is only overloaded and the connection is kept. Reconnecting costs
 * both sides twenty times as much as a heartbeat, so in an overloaded fleet it would make more hosts time out.
 */
export class SilentLinks {
  readonly #deps: SilentLinksDependencies;
  #reading: Promise<KernelAcks> | undefined;

  constructor(deps: SilentLinksDependencies) {
    this.#deps = deps;
  }

  /** Call when a peer that is still connected is declared down, and at every tick while it stays connected. */
  check(record: PeerRecord, nowMs: number): void {
    const { timing, connections } = this.#deps;
    if (nowMs - record.keptMs < timing.suspectMs) return;
    record.keptMs = nowMs;
    // After `keptMs` the connection may be stuck somewhere that neither kernel sees, such as in a proxy.
    if (record.stateAgeMs(nowMs) >= timing.keptMs) abortConnections(connections(record.member), timeoutReason);
    else void this.#closeIfBroken(record);
  }

  /** For a peer that is still up. The kernel is queried at most once per `intervalMs`. */
  async closeIfRetransmitting(
    record: PeerRecord,
    connection: Connection,
    nowMs: number,
    intervalMs: number,
  ): Promise<void> {
    if (nowMs - record.kernelCheckedMs < intervalMs) return;
    record.kernelCheckedMs = nowMs;
    const delivery = deliveryStateAt(await this.#acks(), connection.remoteAddr);
    if (isRetransmitting(delivery)) this.#closeBroken(record, connection, delivery);
  }

  #acks(): Promise<KernelAcks> {
    // A partitioned host loses all peers at the same time, so one read is shared among them.
    this.#reading ??= (this.#deps.readAcks ?? readKernelAcks)().finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  #closeBroken({ member }: PeerRecord, connection: Connection, delivery: DeliveryState | undefined): void {
    if (connection.status === "open") this.#deps.onBroken?.(member, connection, delivery === "repeated-large");
    abortConnections([connection], timeoutReason);
  }

  async #closeIfBroken(record: PeerRecord): Promise<void> {
    const held = this.#deps.connections(record.member);
    const acks = await this.#acks();
    if (record.state === "up") return;
    const deliveries = held.map((connection) => ({
      connection,
      arrival: deliveryStateAt(acks, connection.remoteAddr),
    }));
    for (const { connection, arrival: delivery } of deliveries) {
      if (isRetransmitting(delivery)) this.#closeBroken(record, connection, delivery);
      else if (delivery === undefined) abortConnections([connection], timeoutReason);
    }
    // An acknowledgment may still be pending, so check again at the next tick.
    if (deliveries.some(({ arrival: delivery }) => delivery === "under-way")) record.keptMs = Number.NEGATIVE_INFINITY;
  }
}

function isRetransmitting(delivery: DeliveryState | undefined): boolean {
  return delivery === "repeated" || delivery === "repeated-large";
}

export function abortConnections(connections: readonly Connection[], why: string): void {
  for (const connection of connections) connection.abort(new AgentError("ABORTED", why));
}
