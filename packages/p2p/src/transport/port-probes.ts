import { AgentError } from "@berth/runtime/agent-error";
import type { MultiaddrConnection } from "@libp2p/interface";
import { bytesRead } from "../patches/tcp.ts";

/** A connection that closes within this time may be a port probe. Shorter than any handshake timeout. */
const probeMs = 1_000;

/**
 * Recognizes port probes: members and joining hosts test this port with connections that they close immediately. libp2p
 * counts each as a failure, without identifying the connection.
 */
export class PortProbes {
  #closedMs: number[] = [];

  watch(connection: MultiaddrConnection): void {
    const openedMs = performance.now();
    const onClose = ({ local, error }: { readonly local?: boolean; readonly error?: Error }) => {
      const nowMs = performance.now();
      // libp2p reports a TCP reset as local too, so only an eviction or a late close counts as a real failure.
      const isClosedHere = error instanceof AgentError || (local === true && nowMs - openedMs > probeMs);
      if (bytesRead(connection) === 0 && !isClosedHere) this.#closedMs = [...this.#recent(), nowMs];
    };
    connection.addEventListener("close", onClose, { once: true });
  }

  /** Whether a recent probe accounts for the failure that libp2p is reporting. Each probe accounts for one failure. */
  explainsFailure(): boolean {
    this.#closedMs = this.#recent();
    return this.#closedMs.shift() !== undefined;
  }

  #recent(): number[] {
    return this.#closedMs.filter((closedMs) => performance.now() - closedMs < probeMs);
  }
}
