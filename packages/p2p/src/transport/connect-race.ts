import type { Connection } from "@libp2p/interface";
import type { Multiaddr } from "@multiformats/multiaddr";
import type { Connect } from "./quick-connect.ts";

export interface RaceOptions {
  readonly signal: AbortSignal;
  /** Interval between two attempts at the same address. */
  readonly intervalMs: number;
  /** No further attempt is started while this returns false. */
  readonly mayStart: () => boolean;
  readonly onOpen: () => void;
}

/**
 * Starts overlapping TCP connections to the addresses in turn, and keeps the first that opens (as in RFC 8305). A path
 * that recovers is found within `intervalMs` whatever its latency, whereas the kernel would retransmit a SYN only after
 * a second.
 *
 * Rejects when every address has been tried and no attempt is pending, or when the handshake fails.
 */
export function connectRace(
  connect: Connect,
  addresses: readonly Multiaddr[],
  options: RaceOptions,
): Promise<Connection> {
  const { promise, resolve, reject } = Promise.withResolvers<Connection>();
  const pending = new Set<AbortController>();
  let started = 0;
  let isDecided = false;
  const start = () => {
    const address = addresses[started++ % addresses.length] as Multiaddr;
    const own = new AbortController();
    let isWinner = false;
    pending.add(own);
    const onOpen = () => {
      if (isDecided) return;
      isDecided = isWinner = true;
      for (const other of pending) if (other !== own) other.abort();
      options.onOpen();
    };
    connect(address, { signal: AbortSignal.any([options.signal, own.signal]), onOpen }).then(resolve, (error) => {
      pending.delete(own);
      if (isWinner) reject(error);
      else if (isDecided) return;
      else if (started < addresses.length) start();
      else if (pending.size === 0) reject(error);
    });
  };
  const timer = setInterval(() => {
    // Wait one more event loop iteration, because a stalled process may not have seen its open socket yet.
    setImmediate(() => {
      if (!isDecided && !options.signal.aborted && options.mayStart()) start();
    });
  }, options.intervalMs / addresses.length);
  start();
  return promise.finally(() => {
    isDecided = true;
    clearInterval(timer);
  });
}
