/**
 * A link from one host to another, implemented as a TCP proxy because network namespaces would need root. A cut link
 * behaves like an unplugged cable rather than a closed port: connections stay open, and neither side sees the other
 * close. Blocked bytes are held, since TCP would retransmit them after the cut. Blocked datagrams are dropped.
 */
import { createSocket, type RemoteInfo } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";

export interface LinkEnd {
  readonly address: string;
  readonly port: number;
}

export interface LinkInit {
  readonly near: LinkEnd;
  readonly far: LinkEnd;
  /** The dialing host's address, used as the source of proxied connections. */
  readonly sourceAddress: string;
}

/** Directions in which traffic passes: `out` from the dialing host to the target, and `back` in reverse. */
export interface LinkDirections {
  readonly out: boolean;
  readonly back: boolean;
}

/** The two sockets of one proxied connection. `far` is undefined until the target has been dialed. */
interface Pair {
  readonly near: Socket;
  far: Socket | undefined;
}

export class SimulatedLink {
  readonly #init: LinkInit;
  readonly #server: Server;
  readonly #pairs = new Set<Pair>();
  readonly #datagrams = createSocket("udp4");
  #datagramSource: RemoteInfo | undefined;
  #passes: LinkDirections = { out: true, back: true };

  constructor(init: LinkInit) {
    this.#init = init;
    this.#server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true }, (near) => {
      this.#accept(near);
    });
  }

  /** Starts listening. Rejects with the system error, such as EADDRINUSE. */
  async open(): Promise<void> {
    const { address, port } = this.#init.near;
    this.#server.listen(port, address);
    this.#datagrams.on("message", (bytes, source) => this.#relay(bytes, source)).bind(port, address);
    await Promise.all([once(this.#server, "listening"), once(this.#datagrams, "listening")]);
  }

  pass(directions: LinkDirections): void {
    this.#passes = directions;
    for (const pair of this.#pairs) this.#apply(pair);
  }

  /** Resets all connections, as a host does that lost its TCP state in a power cut. */
  reset(): void {
    for (const pair of this.#pairs) this.#drop(pair);
  }

  async close(): Promise<void> {
    this.#server.close();
    this.#datagrams.close();
    this.reset();
    if (this.#server.listening) await once(this.#server, "close");
  }

  #relay(bytes: Buffer, source: RemoteInfo): void {
    const { far } = this.#init;
    const isReply = source.address === far.address && source.port === far.port;
    if (!isReply) this.#datagramSource = source;
    const to = isReply ? this.#datagramSource : far;
    if (to !== undefined && this.#passes[isReply ? "back" : "out"])
      this.#datagrams.send(bytes, to.port, to.address, () => {});
  }

  #accept(near: Socket): void {
    const pair: Pair = { near, far: undefined };
    this.#pairs.add(pair);
    near.on("error", () => {});
    near.on("close", () => this.#settle(pair));
    this.#apply(pair);
  }

  /** Connects to the target. Called only when both directions are open, because the TCP handshake needs both. */
  #dial(pair: Pair): void {
    const { far: target, sourceAddress } = this.#init;
    const far = connect({ host: target.address, port: target.port, localAddress: sourceAddress, allowHalfOpen: true });
    far.setNoDelay(true);
    pair.far = far;
    far.on("error", () => {});
    far.on("close", () => this.#settle(pair));
    forward(pair.near, far);
    forward(far, pair.near);
  }

  #apply(pair: Pair): void {
    const { out, back } = this.#passes;
    if (pair.far === undefined) {
      if (!out || !back) return;
      this.#dial(pair);
    }
    const { near, far } = pair;
    hold(near, out);
    if (far !== undefined) {
      hold(far, back);
      passEnd(near, far);
      passEnd(far, near);
    }
    this.#settle(pair);
  }

  /** Propagates the close of one socket to the other, once that direction is open. */
  #settle(pair: Pair): void {
    const { near, far } = pair;
    if (near.destroyed && (far === undefined || this.#passes.out)) far?.destroy();
    if (far?.destroyed === true && this.#passes.back) near.destroy();
    if (near.destroyed && (far === undefined || far.destroyed)) this.#pairs.delete(pair);
  }

  #drop(pair: Pair): void {
    this.#pairs.delete(pair);
    pair.near.resetAndDestroy();
    pair.far?.resetAndDestroy();
  }
}

/** Sockets paused by backpressure, which must not be resumed when a cut heals. */
const waiting = new WeakSet<Socket>();
/** Sockets paused because their direction is cut. */
const held = new WeakSet<Socket>();
/** Sockets that have received a FIN. */
const ended = new WeakSet<Socket>();

function forward(from: Socket, to: Socket): void {
  from.on("data", (bytes) => {
    if (to.destroyed || to.write(bytes)) return;
    waiting.add(from);
    from.pause();
  });
  to.on("drain", () => {
    waiting.delete(from);
    if (!held.has(from)) from.resume();
  });
  from.on("end", () => {
    ended.add(from);
    passEnd(from, to);
  });
}

function passEnd(from: Socket, to: Socket): void {
  if (ended.has(from) && !held.has(from)) to.end();
}

function hold(socket: Socket, passes: boolean): void {
  if (passes) {
    held.delete(socket);
    if (!waiting.has(socket)) socket.resume();
  } else {
    held.add(socket);
    socket.pause();
  }
}
