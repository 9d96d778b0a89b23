import type { Connection, MessageStream } from "@libp2p/interface";
import { yamux } from "@libp2p/yamux";

type MuxerFactory = ReturnType<typeof yamux>;

/** yamux's `FrameType.WindowUpdate`. */
const windowUpdate = 1;

interface FrameSender {
  sendFrame(header: { readonly type: number }, data?: unknown): boolean;
}

/** yamux's `StreamState.Established`. */
const established = 3;

interface WindowedStream {
  readonly state: number;
  readonly recvWindow: number;
  /** Unused bytes of the receive window. */
  readonly recvWindowCapacity: number;
  sendWindowUpdate(): void;
}

interface StreamFactory {
  _newStream(...init: readonly unknown[]): WindowedStream;
}

type Bytes = Parameters<MessageStream["send"]>[0];

/** Buffered frames are written immediately once they reach this size, so that senders see backpressure. */
const flushBytes = 16 * 1024;

/** With the overhead of Noise, TCP and IPv6, this stays below IPv6's minimum MTU of 1,280 bytes. */
const smallWriteBytes = 1_100;
const smallWriters = new WeakSet<object>();

/**
 * Makes a connection write one small chunk per millisecond, so that each is sent as a separate packet and gets through
 * an MTU black hole. Node cannot set TCP_MAXSEG. The kernel still merges chunks when it has to wait, so this is best
 * effort.
 */
export function setSmallWrites(connection: Connection, isSmall: boolean): void {
  const { muxer } = connection as unknown as { readonly muxer: object };
  if (isSmall) smallWriters.add(muxer);
  else smallWriters.delete(muxer);
}

interface MuxerOutput {
  send(data: Bytes): boolean;
  close(options?: unknown): Promise<void>;
  abort(error: Error): void;
}

/**
 * yamux with three changes, all compatible on the wire:
 *
 * - yamux opens a stream with a window update from a microtask, which throws an uncaught error if the connection has
 *   closed meanwhile. The patch drops that update; the stream's user gets the error from the connection.
 * - yamux responds to every data frame with a window update, which is half of all packets between idle agents. The
 *   patch sends the update when half of the window is used, as other implementations do.
 * - yamux writes each frame as a separate packet. The patch combines the frames of one event loop iteration.
 */
export function patchedYamux(init: Parameters<typeof yamux>[0] = {}): MuxerFactory {
  const make = yamux(init);
  return (...components) => {
    const factory = make(...components);
    const create = factory.createStreamMuxer.bind(factory);
    factory.createStreamMuxer = (connection) => {
      const muxer = create(connection);
      const sender = muxer as unknown as FrameSender;
      const send = sender.sendFrame.bind(muxer);
      // Streams bind `sendFrame` when they are created, so they get the patched method.
      sender.sendFrame = (header, data) => {
        try {
          return send(header, data);
        } catch (error) {
          if (header.type !== windowUpdate || !isClosed(error)) throw error;
          return false;
        }
      };
      coalesceWrites(muxer as unknown as MuxerOutput);
      batchWindowUpdates(muxer as unknown as StreamFactory);
      return muxer;
    };
    return factory;
  };
}

function coalesceWrites(muxer: MuxerOutput): void {
  const { send, close, abort } = muxer;
  let waiting: Uint8Array[] = [];
  let bytes = 0;
  let scheduled: NodeJS.Immediate | undefined;
  let paced: NodeJS.Timeout | undefined;
  const flush = (): boolean => {
    clearImmediate(scheduled);
    clearTimeout(paced);
    scheduled = paced = undefined;
    const [first, ...more] = waiting;
    if (first === undefined) return true;
    const all = more.length === 0 ? first : Buffer.concat(waiting, bytes);
    waiting = [];
    bytes = 0;
    return send.call(muxer, all);
  };
  /** There is no caller to report errors to. The streams get the error from the connection. */
  const flushQuietly = () => {
    try {
      flush();
    } catch {}
  };
  /** Writes the next small chunk. The streams' flow control windows bound the buffered data. */
  const writeChunk = () => {
    paced = undefined;
    if (!smallWriters.has(muxer)) return flushQuietly();
    if (bytes === 0) return;
    const piece = takeBytes(waiting, Math.min(bytes, smallWriteBytes));
    bytes -= piece.length;
    try {
      send.call(muxer, piece);
      paced = setTimeout(writeChunk, 1);
    } catch {}
  };
  muxer.send = (data) => {
    // Copied because the sender may reuse its buffer.
    waiting.push(data.slice());
    bytes += data.byteLength;
    if (smallWriters.has(muxer)) {
      clearImmediate(scheduled);
      scheduled = undefined;
      paced ??= setTimeout(writeChunk, 1);
      return true;
    }
    if (bytes >= flushBytes) return flush();
    scheduled ??= setImmediate(flushQuietly);
    return true;
  };
  // The connection closes right after its muxer, so the last frames must be written now.
  muxer.close = async (options) => {
    await close.call(muxer, options);
    flushQuietly();
  };
  muxer.abort = (error) => {
    abort.call(muxer, error);
    flushQuietly();
  };
}

function takeBytes(chunks: Uint8Array[], count: number): Uint8Array {
  const taken = Buffer.allocUnsafe(count);
  for (let at = 0; at < count; ) {
    const chunk = chunks.shift() as Uint8Array;
    const length = Math.min(chunk.length, count - at);
    taken.set(chunk.subarray(0, length), at);
    if (length < chunk.length) chunks.unshift(chunk.subarray(length));
    at += length;
  }
  return taken;
}

function batchWindowUpdates(factory: StreamFactory): void {
  const makeStream = factory._newStream.bind(factory);
  factory._newStream = (...init) => {
    const stream = makeStream(...init);
    const update = stream.sendWindowUpdate.bind(stream);
    stream.sendWindowUpdate = () => {
      // In other states the update also opens or resumes the stream, and must be sent.
      if (stream.state === established && 2 * stream.recvWindowCapacity > stream.recvWindow) return;
      update();
    };
    return stream;
  };
}

function isClosed(error: unknown): boolean {
  return error instanceof Error && error.name === "StreamStateError";
}
