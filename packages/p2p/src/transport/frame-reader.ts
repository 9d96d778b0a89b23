/**
 * Splits a byte stream into frames. Each frame is prefixed with its length as a varint, as in Protocol Buffers.
 *
 * Usually a chunk of the stream contains whole frames, which are passed on without copying. A frame that spans several
 * chunks is assembled in a buffer allocated once its length is known, so each byte is copied only once, however small
 * the chunks.
 */

export class FrameTooLongError extends Error {
  override readonly name = "FrameTooLongError";
}

export class FrameReader {
  readonly #bytesMax: number;
  #length = 0;
  /** Number of length bits read so far. Undefined while the frame's body is being read. */
  #bits: number | undefined = 0;
  #frame: Uint8Array | undefined;
  #filled = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** @throws FrameTooLongError as soon as a length above the limit is announced */
  *frames(chunk: Uint8Array): Generator<Uint8Array, void> {
    let at = 0;
    while (at < chunk.length) {
      if (this.#bits !== undefined) {
        this.#takeLength(chunk[at] as number);
        at += 1;
        if (this.#bits !== undefined || this.#length > 0) continue;
      }
      const taken = Math.min(chunk.length - at, this.#length - this.#filled);
      const frame = this.#take(chunk.subarray(at, at + taken));
      at += taken;
      if (frame === undefined) continue;
      this.#bits = 0;
      this.#length = 0;
      yield frame;
    }
  }

  #takeLength(byte: number): void {
    const bits = this.#bits ?? 0;
    this.#length += (byte & 0x7f) * 2 ** bits;
    if (this.#length > this.#bytesMax || bits > 28)
      throw new FrameTooLongError(`a message exceeds ${this.#bytesMax} bytes`);
    this.#bits = byte >= 0x80 ? bits + 7 : undefined;
  }

  #take(part: Uint8Array): Uint8Array | undefined {
    if (part.length === this.#length) return part;
    this.#frame ??= new Uint8Array(this.#length);
    this.#frame.set(part, this.#filled);
    this.#filled += part.length;
    if (this.#filled < this.#length) return undefined;
    const frame = this.#frame;
    this.#frame = undefined;
    this.#filled = 0;
    return frame;
  }
}

export function joinFrames(frames: readonly Uint8Array[]): Uint8Array {
  let bytes = 0;
  for (const { length } of frames) bytes += length + lengthBytes(length);
  const joined = new Uint8Array(bytes);
  let at = 0;
  for (const frame of frames) {
    let left = frame.length;
    for (; left >= 0x80; left >>>= 7) joined[at++] = (left & 0x7f) | 0x80;
    joined[at++] = left;
    joined.set(frame, at);
    at += frame.length;
  }
  return joined;
}

function lengthBytes(length: number): number {
  let bytes = 1;
  for (let left = length; left >= 0x80; left >>>= 7) bytes += 1;
  return bytes;
}
