/**
 * Short exchanges of JSON messages with hosts that are not members, for joining and removal. They use a separate libp2p
 * node, encrypted and authenticated like the peer network, so that non-members never have to be admitted to the peer
 * port.
 */
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { Connection, Libp2p, Stream } from "@libp2p/interface";
import { noise } from "@libp2p/noise";
import { preSharedKey } from "@libp2p/pnet";
import { tcp } from "@libp2p/tcp";
import { lpStream } from "@libp2p/utils";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import type { ZodType } from "zod";
import { usableAddresses } from "../discovery/usable-addresses.ts";
import type { HostKey } from "../identity/host-key.ts";
import { patchedYamux } from "../patches/yamux.ts";
import type { PeerCounter } from "../peer-network.ts";
import { maxJoinResponseBytes } from "../schemas/join-schema.ts";
import { PortProbes } from "./port-probes.ts";
import { upgradeFailures } from "./upgrade-failures.ts";
import { isWrongKey } from "./wrong-key.ts";

/** Connection limit. Hosts join one at a time, and a flood of connections must not exhaust memory. */
const maxConnections = 16;
/** Timeout for the handshake, and separately for protocol negotiation. */
const upgradeMs = 3_000;

export type Received<T> =
  | { readonly kind: "ok"; readonly value: T }
  | { readonly kind: "oversize" | "malformed"; readonly reason: string };

/** Both methods reject with libp2p's errors when the stream fails or its deadline passes. */
export interface JsonStream {
  write(message: object): Promise<void>;
  read<T>(schema: ZodType<T>): Promise<Received<T>>;
}

interface ExchangeOptions {
  readonly key: HostKey;
  readonly protocol: string;
  readonly maxReadBytes: number;
  /** The private-network key, which the peer port requires if the fleet has one. */
  readonly networkKey?: Uint8Array | undefined;
}

export interface CallOptions extends ExchangeOptions {
  readonly peerId: string;
  readonly addresses: readonly string[];
  readonly signal: AbortSignal;
}

export type CallOutcome<T> =
  | { readonly kind: "ok"; readonly value: T }
  /** `wrong-key`: a different host responded. `unsupported`: the host does not serve this protocol. */
  | { readonly kind: "wrong-key" | "unsupported" | "unreachable"; readonly reason: string };

/** Runs `exchange` over a new connection. An AgentError thrown by `exchange` is rethrown. */
export async function callHost<T>(
  options: CallOptions,
  exchange: (stream: JsonStream) => Promise<T>,
): Promise<CallOutcome<T>> {
  const { peerId, addresses, protocol, signal } = options;
  const node = await createNode(options, [], () => {});
  let connection: Connection | undefined;
  try {
    await node.start();
    const targets = addresses.map((address) => multiaddr(`${address}/p2p/${peerId}`));
    connection = await node.dial(targets, { signal });
    const stream = await connection.newStream(protocol, { signal });
    return { kind: "ok", value: await exchange(jsonStream(stream, options.maxReadBytes, signal)) };
  } catch (error) {
    if (error instanceof AgentError) throw error;
    const reason = reasonOf(error);
    if (isWrongKey(error)) return { kind: "wrong-key", reason };
    const isUnsupported = error instanceof Error && error.name === "UnsupportedProtocolError";
    return { kind: isUnsupported ? "unsupported" : "unreachable", reason };
  } finally {
    if (connection !== undefined) await disconnect(connection);
    await node.stop();
  }
}

export interface ServerOptions extends ExchangeOptions {
  readonly listen: readonly string[];
  readonly timeoutMs: number;
  readonly report: (counter: PeerCounter, text: string) => void;
}

export interface JsonServer {
  /** The listen addresses, with the port that was actually bound. */
  readonly addresses: readonly string[];
  stop(): Promise<void>;
}

/** Accepts any host: `peerId` is authenticated, but `exchange` must authorize it. Rejects if it cannot listen. */
export async function serveHosts(
  options: ServerOptions,
  exchange: (stream: JsonStream, peerId: string) => Promise<void>,
): Promise<JsonServer> {
  const serve = async (stream: Stream, connection: Connection) => {
    const peerId = connection.remotePeer.toString();
    const signal = AbortSignal.timeout(options.timeoutMs);
    try {
      await exchange(jsonStream(stream, options.maxReadBytes, signal), peerId);
      await stream.close({ signal });
    } catch (error) {
      stream.abort(error instanceof Error ? error : new AgentError("ABORTED", String(error)));
      if (signal.aborted) options.report("slow-reader", `${peerId} timed out on ${options.protocol}`);
    } finally {
      await disconnect(connection);
    }
  };
  const node = await createNode(options, await usableAddresses(options.listen), options.report);
  await node.handle(options.protocol, (stream, connection) => void serve(stream, connection), { maxInboundStreams: 1 });
  try {
    await node.start();
  } catch (error) {
    await node.stop();
    throw error;
  }
  const addresses = node.getMultiaddrs().map((address) => address.toString().replace(/\/p2p\/[^/]+$/, ""));
  return { addresses, stop: async () => node.stop() };
}

export function jsonStream(stream: Stream, maxReadBytes: number, signal: AbortSignal): JsonStream {
  const frames = lpStream(stream, { maxDataLength: maxReadBytes, maxBufferSize: 2 * maxReadBytes });
  return {
    write: (message) => frames.write(Buffer.from(JSON.stringify(message)), { signal }),
    async read(schema) {
      let bytes: Uint8Array;
      try {
        bytes = (await frames.read({ signal })).subarray();
      } catch (error) {
        if (!(error instanceof Error) || !/^InvalidDataLength|^StreamBufferError/.test(error.name)) throw error;
        return { kind: "oversize", reason: `message exceeds the limit of ${maxReadBytes} bytes` };
      }
      const parsed = schema.safeParse(parseJson(bytes));
      if (parsed.success) return { kind: "ok", value: parsed.data };
      const issue = parsed.error.issues[0];
      return { kind: "malformed", reason: `${issue?.path.join(".") ?? ""}: ${issue?.message ?? "invalid"}` };
    },
  };
}

function createNode(
  { key, maxReadBytes, networkKey }: ExchangeOptions,
  listen: readonly string[],
  report: ServerOptions["report"],
): Promise<Libp2p> {
  const probes = new PortProbes();
  return createLibp2p({
    start: false,
    privateKey: key.privateKey,
    nodeInfo: { name: "berth", version: "0", userAgent: "berth" },
    addresses: { listen: [...listen] },
    transports: [tcp({ maxConnections, dialOpts: { noDelay: true }, listenOpts: { noDelay: true } })],
    connectionEncrypters: [noise()],
    ...(networkKey !== undefined && { connectionProtector: preSharedKey({ psk: networkKey }) }),
    streamMuxers: [
      patchedYamux({
        maxInboundStreams: 2,
        maxOutboundStreams: 2,
        streamOptions: { maxReadBufferLength: 2 * maxReadBytes, maxWriteBufferLength: 2 * maxJoinResponseBytes },
      }),
    ],
    connectionGater: {
      denyDialMultiaddr: () => false,
      filterMultiaddrForPeer: () => false,
      denyInboundConnection: (connection) => {
        probes.watch(connection);
        return false;
      },
    },
    connectionManager: {
      maxConnections,
      inboundConnectionThreshold: maxConnections,
      maxIncomingPendingConnections: 8,
      inboundUpgradeTimeout: upgradeMs,
      inboundStreamProtocolNegotiationTimeout: upgradeMs,
      outboundStreamProtocolNegotiationTimeout: upgradeMs,
      dialTimeout: upgradeMs,
      addressDialTimeout: upgradeMs,
      reconnectRetries: 0,
    },
    connectionMonitor: { enabled: false },
    metrics: () => upgradeFailures({ warn: report }, probes),
  });
}

async function disconnect(connection: Connection): Promise<void> {
  await connection.close({ signal: AbortSignal.timeout(1_000) }).catch((error: Error) => connection.abort(error));
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes).toString());
  } catch {
    return undefined;
  }
}
