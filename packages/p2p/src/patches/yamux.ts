import type { MessageStream } from "@libp2p/interface";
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
  /** Size of the receive window in bytes. */
  readonly recvWindow: number;
  /** The part of it that is still unused. */
  readonly recvWindowCapacity: number;
  sendWindowUpdate(): void;
}

interface StreamFactory {
  _newStream(...init: readonly unknown[]): WindowedStream;
}

type Bytes = Parameters<MessageStream["send"]>[0];

/** Buffered frames are written at once from this size on, so that senders see backpressure. */
const flushBytes = 16 * 1024;

interface MuxerOutput {
  send(data: Bytes): boolean;
  close(options?: unknown): Promise<void>;
  abort(error: Error): void;
}

/**
 * yamux with three changes, all compatible on the wire:
 *
 * - It opens a stream with a window update from a microtask, which throws uncaught if the connection has closed meanwhile.
 *   That update is dropped; whoever waits for the stream gets the error from the connection.
 * - It answers every data frame with a window update, which is half of all packets between idle agents. The update is now sent
 *   when half of the window is used, as in other implementations.
 * - It writes each frame as a packet of its own. The frames of one turn of the event loop are now written together.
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
      // Streams bind the method when they are created, so they get this one.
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
  const flush = (): boolean => {
    clearImmediate(scheduled);
    scheduled = undefined;
    const [first, ...more] = waiting;
    if (first === undefined) return true;
    const all = more.length === 0 ? first : Buffer.concat(waiting, bytes);
    waiting = [];
    bytes = 0;
    return send.call(muxer, all);
  };
  /** There is no caller to report an error to; the streams learn of it from the connection. */
  const flushQuietly = () => {
    try {
      flush();
    } catch {}
  };
  muxer.send = (data) => {
    // Copied because the sender may reuse its buffer.
    waiting.push(data.slice());
    bytes += data.byteLength;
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
