/** Opens a console stream. The stream's frames carry the procedure and serial of this call. */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { bit, flags, nothing, nullable, text } from "./codec.ts";
import { encodeFrame, type FrameHeader, headerBytes, messageStatus, messageType } from "./frame.ts";
import { domainHandle } from "./handle.ts";
import { procedure } from "./procedure.ts";

export const openConsoleProcedure = procedure(
  "DOMAIN_OPEN_CONSOLE",
  201,
  [domainHandle, nullable(text), flags({ force: bit(0) })],
  nothing,
);

/** The byte stream of a call. libvirt's streams have no flow control, so a slow reader pauses the whole socket. */
export class CallStream extends Duplex {
  readonly #socket: Socket;
  readonly #header: FrameHeader;
  #hasEnded = false;

  /** @param reply the header of the reply that opened the stream */
  constructor(socket: Socket, reply: FrameHeader) {
    super();
    this.#socket = socket;
    this.#header = { ...reply, type: messageType.stream, status: messageStatus.continue };
    socket.once("close", () => this.#finish());
  }

  owns({ type, serial }: FrameHeader): boolean {
    return type === messageType.stream && serial === this.#header.serial;
  }

  /** libvirt reports a console hangup as an error. It counts as a normal end, so the last output can still be read. */
  receive({ status }: FrameHeader, frame: Buffer): void {
    if (this.#hasEnded) return;
    if (status !== messageStatus.continue || frame.length === headerBytes) this.#finish();
    else if (!this.push(Buffer.from(frame.subarray(headerBytes)))) this.#socket.pause();
  }

  override _read(): void {
    this.#socket.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    const frame = Buffer.concat([encodeFrame(this.#header, () => {}), chunk]);
    frame.writeUInt32BE(frame.length, 0);
    // A failed write closes the socket, which ends the stream.
    this.#socket.write(frame, () => done());
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#hasEnded = true;
    this.#socket.destroy();
    done(error);
  }

  #finish(): void {
    if (!this.#hasEnded) this.push(null);
    this.#hasEnded = true;
  }
}
