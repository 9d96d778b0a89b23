import { AgentError } from "@berth/runtime/agent-error";
import type { MultiaddrConnection } from "@libp2p/interface";
import { bytesRead } from "../patches/tcp.ts";

/** Less than any handshake timeout. */
const probeMs = 1_000;

/** Members and joining hosts test this port with connections that they close at once. libp2p counts each as a failure, without saying whose it was. */
export class PortProbes {
  #closedMs: number[] = [];

  watch(connection: MultiaddrConnection): void {
    const openedMs = performance.now();
    const onClose = ({ local, error }: { readonly local?: boolean; readonly error?: Error }) => {
      const nowMs = performance.now();
      // A reset counts as local too; an eviction or a timeout is a real failure.
      const isClosedHere = error instanceof AgentError || (local === true && nowMs - openedMs > probeMs);
      if (bytesRead(connection) === 0 && !isClosedHere) this.#closedMs = [...this.#recent(), nowMs];
    };
    connection.addEventListener("close", onClose, { once: true });
  }

  /** Whether a probe accounts for the failure that libp2p reports now. Each accounts for one. */
  explainsFailure(): boolean {
    this.#closedMs = this.#recent();
    return this.#closedMs.shift() !== undefined;
  }

  #recent(): number[] {
    return this.#closedMs.filter((closedMs) => performance.now() - closedMs < probeMs);
  }
}
