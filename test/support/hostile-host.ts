import { connect, type Socket } from "node:net";
import { identify } from "@libp2p/identify";
import type { Libp2p } from "@libp2p/interface";
import { noise } from "@libp2p/noise";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { createLibp2p } from "libp2p";
import type { HostKey } from "../../packages/p2p/src/identity/host-key.ts";

type MuxerFactory = ReturnType<typeof yamux>;

/**
 * Starts a peer that completes the encryption and multiplexer handshakes, answers the first stream (identify), and
 * ignores all later streams. This is how a stopped process appears on the network.
 */
export function startFrozenHost(key: HostKey, protocols: readonly string[]): Promise<Libp2p> {
  const freezing: MuxerFactory = (...args) => {
    const factory = yamux()(...args);
    const create = factory.createStreamMuxer.bind(factory);
    factory.createStreamMuxer = (connection) => {
      const muxer = create(connection);
      const listen = muxer.addEventListener.bind(muxer) as (type: string, listener: (event: unknown) => void) => void;
      let streams = 0;
      const own = (type: string, listener: (event: unknown) => void) => {
        if (type !== "stream") return listen(type, listener);
        listen(type, (event) => {
          streams += 1;
          if (streams === 1) listener(event);
        });
      };
      return Object.assign(muxer, { addEventListener: own as typeof muxer.addEventListener });
    };
    return factory;
  };
  return startBare(key, protocols, freezing);
}

/** Starts a plain libp2p node with the identity `key` and none of Berth's limits or admission rules. */
export async function startBare(
  key: HostKey,
  protocols: readonly string[] = [],
  muxer: MuxerFactory = yamux(),
): Promise<Libp2p> {
  const node = await createLibp2p({
    privateKey: key.privateKey,
    addresses: { listen: ["/ip4/127.0.0.1/tcp/0"] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [muxer],
    services: { identify: identify({ protocolPrefix: "berth/test" }) },
  });
  for (const protocol of protocols) await node.handle(protocol, () => {});
  return node;
}

/** Stalled connections from a non-member at 127.0.0.2. Closed ones are reopened until the flood is disposed of. */
export class ConnectionFlood implements Disposable {
  readonly #open = new Set<Socket>();
  readonly #refillTimer: NodeJS.Timeout;

  /** @param greeting what each connection sends before it stalls; may be empty */
  constructor(port: number, count: number, greeting: string) {
    const fill = () => {
      while (this.#open.size < count) {
        const socket = connect({ port, host: "127.0.0.1", localAddress: "127.0.0.2" });
        this.#open.add(socket);
        socket.on("error", () => {}).on("close", () => this.#open.delete(socket));
        if (greeting !== "") socket.write(greeting);
      }
    };
    fill();
    this.#refillTimer = setInterval(fill, 50);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#refillTimer);
    for (const socket of this.#open) socket.destroy();
  }
}
