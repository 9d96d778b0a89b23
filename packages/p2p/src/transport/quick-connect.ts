import { AgentError } from "@berth/runtime/agent-error";
import type { Connection } from "@libp2p/interface";
import { tcp } from "@libp2p/tcp";
import type { Multiaddr } from "@multiformats/multiaddr";

type TransportFactory = ReturnType<typeof tcp>;
type Dial = ReturnType<TransportFactory>["dial"];

export interface ConnectOptions {
  readonly signal: AbortSignal;
  readonly onOpen?: () => void;
}

/** Connects to exactly this address. libp2p's `dial` merges all dials of one peer, whatever their addresses. */
export type Connect = (address: Multiaddr, options: ConnectOptions) => Promise<Connection>;

/**
 * A TCP transport with a short timeout for the SYN only.
 *
 * The kernel retransmits a lost SYN after one second, then after two more, so redialing after `connectMs` recovers from
 * a partition sooner. The remote kernel responds to a SYN however busy its host is; later handshakes keep their longer
 * limit. The timeout is checked after one more event loop iteration, in case this process was stalled.
 */
export function quickConnect(init: Parameters<typeof tcp>[0], connectMs: number): TransportFactory {
  const make = tcp(init);
  return (components) => {
    const transport = make(components);
    const dial: Dial = transport.dial.bind(transport);
    transport.dial = async (address, options) => {
      const limit = new AbortController();
      let isOpen = false;
      const timer = setTimeout(() => {
        setImmediate(() => {
          if (!isOpen) limit.abort(new AgentError("ABORTED", `no answer within ${connectMs} ms`));
        });
      }, connectMs);
      const { upgrader } = options;
      const upgradeOutbound: typeof upgrader.upgradeOutbound = (connection, upgradeOptions) => {
        isOpen = true;
        clearTimeout(timer);
        (options as ConnectOptions).onOpen?.();
        return upgrader.upgradeOutbound(connection, upgradeOptions);
      };
      const watched = Object.assign(Object.create(upgrader) as typeof upgrader, { upgradeOutbound });
      // The socket listens to its signal for as long as it exists, so the caller's is forwarded only during the dial.
      const abort = () => limit.abort(options.signal.reason);
      options.signal.addEventListener("abort", abort);
      try {
        options.signal.throwIfAborted();
        return await dial(address, { ...options, signal: limit.signal, upgrader: watched });
      } finally {
        options.signal.removeEventListener("abort", abort);
        isOpen = true;
        clearTimeout(timer);
      }
    };
    return transport;
  };
}
