/**
 * Assigns handshake slots. libp2p refuses every connection while all slots are taken, so a few idle sockets could lock
 * out each member that reconnects. Two rules prevent that:
 *
 * 1. The oldest connection that has sent nothing is evicted for a new one. A real host sends as soon as it is
 *    connected, so no work is lost.
 * 2. A member's address has reserved slots. They are limited, unlike libp2p's allow list, because the member's guests
 *    connect from that address too.
 */

import { AgentError } from "@berth/runtime/agent-error";
import type { MultiaddrConnection } from "@libp2p/interface";
import type { MemberList } from "../identity/member-list.ts";
import { bytesRead } from "../patches/tcp.ts";
import { pendingConnectionsMax, reservedSlots } from "../peer-limits.ts";

export class HandshakeSlots {
  readonly #members: () => MemberList;
  /** The connections that occupy a slot, oldest first, with their source addresses. */
  readonly #taken = new Map<MultiaddrConnection, string>();

  constructor(members: () => MemberList) {
    this.#members = members;
  }

  /** Takes a slot until {@link leave} is called or the connection closes. Returns false if no slot is available. */
  enter(connection: MultiaddrConnection): boolean {
    const address = connection.remoteAddr.getComponents()[0]?.value ?? "";
    const hasSlot = this.#taken.size < pendingConnectionsMax || this.#evictIdle() || this.#hasReservedSlot(address);
    if (!hasSlot) return false;
    this.#taken.set(connection, address);
    connection.addEventListener("close", () => this.leave(connection), { once: true });
    return true;
  }

  leave(connection: MultiaddrConnection): void {
    this.#taken.delete(connection);
  }

  #evictIdle(): boolean {
    for (const connection of this.#taken.keys()) {
      if (bytesRead(connection) !== 0) continue;
      this.leave(connection);
      connection.abort(new AgentError("ABORTED", "idle handshake dropped for a new connection"));
      return true;
    }
    return false;
  }

  #hasReservedSlot(address: string): boolean {
    if (!this.#members().hasAddress(address)) return false;
    const taken = [...this.#taken.values()].filter((other) => other === address);
    return taken.length < reservedSlots;
  }
}
