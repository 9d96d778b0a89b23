/** Replaces `pipe`, which allocates a buffer per read: collecting those costs several times as much as encryption. */
import type { Socket } from "node:net";

/** The size of a read, and how much may wait behind the write in progress before reading pauses. */
const batchBytes = 256 * 1024;

/** Copies until `from` ends, then ends `to`. If either fails, the other is destroyed. Nothing else may read `from`. */
export function pump(from: Socket, to: Socket): void {
  let [filling, spare] = [Buffer.alloc(0), Buffer.alloc(0)];
  let filled = 0;
  let isBusy = false;

  const flush = (error?: Error | null): void => {
    isBusy = filled > 0;
    if (error) from.destroy();
    else if (isBusy) {
      const batch = filling.subarray(0, filled);
      [filling, spare, filled] = [spare, filling, 0];
      to.write(batch, flush);
      from.resume();
    } else if (from.readableEnded) to.end();
  };
  const flushSoon = (): void => {
    if (isBusy) return;
    isBusy = true;
    // Flush after the other reads of this event loop iteration, because TLS delivers one 16 KiB record at a time.
    setImmediate(flush);
  };

  from.on("error", () => to.destroy()).on("end", flushSoon);
  if (from.readableEnded) flushSoon();
  onRead(from, (bytes) => {
    if (filled + bytes.length > filling.length) {
      const larger = Buffer.allocUnsafeSlow(filled + bytes.length + 2 * batchBytes);
      larger.set(filling.subarray(0, filled));
      filling = larger;
    }
    filling.set(bytes, filled);
    filled += bytes.length;
    if (filled >= batchBytes) from.pause();
    flushSoon();
  });
}

interface SocketInternals extends Record<symbol, unknown> {
  readonly _handle?: { readonly useUserBuffer?: (buffer: Buffer) => void } | null;
}

/**
 * Emulates Node's `onread` option, which exists only for outgoing connections, by setting the private members behind
 * it. Falls back to `data` events on a Node version without them. The listener must copy any bytes that it keeps.
 */
function onRead(socket: Socket, listener: (bytes: Buffer) => void): void {
  const internals = socket as unknown as SocketInternals;
  const [bufferKey, callbackKey] = ["kBuffer", "kBufferCb"].map((name) =>
    Object.getOwnPropertySymbols(socket).find(({ description }) => description === name),
  );
  socket.on("data", listener);
  if (bufferKey === undefined || callbackKey === undefined || internals._handle?.useUserBuffer === undefined) return;
  // First drain what the stream has already buffered, as `data` events.
  while (socket.read() !== null);
  const buffer = Buffer.allocUnsafeSlow(batchBytes);
  internals[bufferKey] = buffer;
  internals[callbackKey] = (length: number) => listener(buffer.subarray(0, length));
  internals._handle.useUserBuffer(buffer);
}
