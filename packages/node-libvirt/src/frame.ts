/**
 * libvirt's RPC framing. A frame consists of a four-byte length that includes itself, six header words, and the
 * payload. The splitter reassembles frames from arbitrary chunks. It allocates only for bytes that have arrived,
 * because the declared length is untrusted.
 *
 * Source: libvirt `src/rpc/virnetprotocol.x`.
 */
import { clientError } from "./errors.ts";
import { XdrWriter } from "./xdr.ts";

const lengthBytes = 4;
export const headerBytes = 28;
/** libvirt's `VIR_NET_MESSAGE_MAX`, plus the length word that it excludes. */
export const frameBytesMaximum = (32 << 20) + lengthBytes;
const serialOffset = 20;

/** `REMOTE_PROGRAM`, for libvirt's general calls and events. */
export const remoteProgram = 0x20008086;
/** `QEMU_PROGRAM`, for calls that are specific to the QEMU driver. */
export const qemuProgram = 0x20008087;
/** `KEEPALIVE_PROGRAM`, for pings on the same socket. */
export const keepAliveProgram = 0x6b656570;
export const programVersion = 1;

/** The values of `virNetMessageType` that this client supports. */
export const messageType = { call: 0, reply: 1, message: 2, stream: 3 } as const;
/** The values of `virNetMessageStatus` that this client supports. */
export const messageStatus = { ok: 0, error: 1, continue: 2 } as const;

export interface FrameHeader {
  readonly program: number;
  readonly version: number;
  readonly procedure: number;
  readonly type: number;
  readonly serial: number;
  readonly status: number;
}

/** Builds a frame. `payload` writes what follows the header. @throws LibvirtError `ENCODE` if the frame is too large */
export function encodeFrame(header: FrameHeader, payload: (writer: XdrWriter) => void): Buffer {
  const writer = new XdrWriter();
  writer.uint32(0);
  writer.uint32(header.program);
  writer.uint32(header.version);
  writer.int32(header.procedure);
  writer.int32(header.type);
  writer.uint32(header.serial);
  writer.int32(header.status);
  payload(writer);
  if (writer.length > frameBytesMaximum) {
    throw clientError("ENCODE", `a message of ${writer.length} bytes exceeds libvirt's limit of 32 MiB`);
  }
  writer.patchUint32(0, writer.length);
  return writer.bytes();
}

/** Sets the serial of an encoded frame, since a call gets its serial only when it is sent. */
export function setSerial(frame: Buffer, serial: number): void {
  frame.writeUInt32BE(serial, serialOffset);
}

export function decodeHeader(frame: Buffer): FrameHeader {
  return {
    program: frame.readUInt32BE(4),
    version: frame.readUInt32BE(8),
    procedure: frame.readInt32BE(12),
    type: frame.readInt32BE(16),
    serial: frame.readUInt32BE(serialOffset),
    status: frame.readInt32BE(24),
  };
}

export class FrameSplitter {
  #partial = Buffer.alloc(0);
  #filled = 0;

  get insideFrame(): boolean {
    return this.#filled > 0;
  }

  /** Bytes allocated for the partial frame: at most twice what has arrived, and never more than its declared length. */
  get bytesHeld(): number {
    return this.#partial.length;
  }

  /**
   * Yields the frames that `chunk` completes. A frame may share memory with the chunk, so consume it before requesting
   * the next.
   * @throws LibvirtError `PROTOCOL` if a frame's declared length is outside 28 bytes to 32 MiB
   */
  *push(chunk: Buffer): Generator<Buffer, void> {
    let offset = 0;
    while (offset < chunk.length) {
      const whole = this.#filled === 0 ? wholeFrameAt(chunk, offset) : undefined;
      if (whole !== undefined) {
        offset += whole.length;
        yield whole;
        continue;
      }
      offset += this.#collect(chunk, offset);
      if (this.#filled < lengthBytes || this.#filled < frameLength(this.#partial)) continue;
      const frame = this.#partial.subarray(0, this.#filled);
      this.#partial = Buffer.alloc(0);
      this.#filled = 0;
      yield frame;
    }
  }

  #collect(chunk: Buffer, offset: number): number {
    const goal = this.#filled < lengthBytes ? lengthBytes : frameLength(this.#partial);
    const taken = Math.min(goal - this.#filled, chunk.length - offset);
    if (this.#filled + taken > this.#partial.length) {
      const capacity = Math.min(goal, Math.max(2 * this.#partial.length, this.#filled + taken));
      const larger = Buffer.allocUnsafeSlow(capacity);
      this.#partial.copy(larger, 0, 0, this.#filled);
      this.#partial = larger;
    }
    chunk.copy(this.#partial, this.#filled, offset, offset + taken);
    this.#filled += taken;
    return taken;
  }
}

/** Fast path for a frame that is entirely within the chunk and needs no copy. */
function wholeFrameAt(chunk: Buffer, offset: number): Buffer | undefined {
  if (chunk.length - offset < lengthBytes) return undefined;
  const length = frameLength(chunk, offset);
  return offset + length <= chunk.length ? chunk.subarray(offset, offset + length) : undefined;
}

function frameLength(bytes: Buffer, offset = 0): number {
  const length = bytes.readUInt32BE(offset);
  if (length < headerBytes || length > frameBytesMaximum) {
    throw clientError("PROTOCOL", `libvirt sent a frame that claims ${length} bytes: not a libvirt socket, or a bug`);
  }
  return length;
}
