import { EventEmitter, once } from "node:events";
import type { Readable } from "node:stream";

const queuedBytesMax = 64 * 1024;
/** Ctrl-], as in virsh and telnet. */
const escapeKey = 0x1d;

/** Queue of console input that the guest's owner has not accepted yet. It persists across sessions. */
export class InputQueue {
  readonly #source: Readable;
  readonly #changes = new EventEmitter();
  #queued: Buffer = Buffer.alloc(0);
  #hasEnded = false;

  /** @param onEscape given for a terminal, which is never paused, so escape works even if the guest reads no input */
  constructor(source: Readable, onEscape?: () => void) {
    this.#source = source;
    source.on("data", (chunk: Buffer) => {
      if (onEscape !== undefined && chunk.includes(escapeKey)) return onEscape();
      this.#queued = Buffer.concat([this.#queued, chunk]);
      if (onEscape === undefined && this.#queued.length >= queuedBytesMax) source.pause();
      this.#changes.emit("change");
    });
    for (const event of ["end", "error"])
      source.on(event, () => {
        this.#hasEnded = true;
        this.#changes.emit("change");
      });
  }

  /** Waits for input and returns it without dequeuing it. Returns an empty buffer at the end of input. */
  async peek(bytesMax: number, signal: AbortSignal): Promise<Buffer> {
    while (this.#queued.length === 0 && !this.#hasEnded) await once(this.#changes, "change", { signal });
    return this.#queued.subarray(0, bytesMax);
  }

  discard(bytes = this.#queued.length): void {
    this.#queued = this.#queued.subarray(bytes);
    if (this.#queued.length < queuedBytesMax) this.#source.resume();
  }
}
