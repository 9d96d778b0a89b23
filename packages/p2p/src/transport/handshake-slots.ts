/**
 * Who may be in the middle of a handshake, when more want to be than there are places.
 *
 * A caller has a place before anything is known of it. libp2p counts places and refuses every caller while all are taken, so a stranger with
 * a few sockets that say nothing would keep out each member whose link broke. Here two rules stand before that:
 *
 * - A caller that has said nothing gives way to the next one, the first of them first. A host speaks in the moment in which it is connected, however far it
 *   is; and nothing was done for it yet that would have to be done again.
 * - Where all have spoken, the address of a member still has places of its own. Not without end, as libp2p's list of allowed addresses has it: a
 *   member's guests connect from its address too.
 */

import { AgentError } from "@berth/runtime/agent-error";
import type { MultiaddrConnection } from "@libp2p/interface";
import type { MemberList } from "../identity/member-list.ts";
import { bytesRead } from "../patches/tcp.ts";
import { ownPlaces, pendingConnectionsMax } from "../peer-limits.ts";

/** The handshakes of one host, others' alone. */
export class HandshakeSlots {
  readonly #members: () => MemberList;
  /** Each with the address that it comes from; the first came first. */
  readonly #taken = new Map<MultiaddrConnection, string>();

  constructor(members: () => MemberList) {
    this.#members = members;
  }

  /** Takes a place until {@link leave} or the connection's end; false when there is none. */
  enter(connection: MultiaddrConnection): boolean {
    const address = connection.remoteAddr.getComponents()[0]?.value ?? "";
    const hasRoom = this.#taken.size < pendingConnectionsMax || this.#makeRoom() || this.#hasOwnPlace(address);
    if (!hasRoom) return false;
    this.#taken.set(connection, address);
    connection.addEventListener("close", () => this.leave(connection), { once: true });
    return true;
  }

  /** The handshake is over, well or badly. */
  leave(connection: MultiaddrConnection): void {
    this.#taken.delete(connection);
  }

  #makeRoom(): boolean {
    for (const connection of this.#taken.keys()) {
      if (bytesRead(connection) !== 0) continue;
      this.leave(connection);
      connection.abort(new AgentError("ABORTED", "said nothing, and another one came"));
      return true;
    }
    return false;
  }

  #hasOwnPlace(address: string): boolean {
    if (!this.#members().hasAddress(address)) return false;
    const taken = [...this.#taken.values()].filter((other) => other === address);
    return taken.length < ownPlaces;
  }
}
