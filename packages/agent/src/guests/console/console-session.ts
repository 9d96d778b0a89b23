import { EventEmitter, once } from "node:events";
import type { Duplex } from "node:stream";
import { type ConsoleEnd, type ConsoleReply, consoleLimits } from "./console-calls.ts";

/** Buffers about one window of output and then blocks the guest's writes. */
export class ConsoleSession {
  readonly #stream: Duplex;
  readonly #changes = new EventEmitter().setMaxListeners(0);
  #chunks: Buffer[] = [];
  #bufferedBytes = 0;
  #end: ConsoleEnd | undefined;

  constructor(stream: Duplex) {
    this.#stream = stream;
    stream.on("data", (chunk: Buffer) => {
      this.#chunks.push(chunk);
      this.#bufferedBytes += chunk.length;
      if (this.#bufferedBytes >= consoleLimits.windowBytes) stream.pause();
      this.#changes.emit("readable");
    });
    stream.on("drain", () => this.#changes.emit("writable"));
    for (const event of ["end", "close", "error"]) stream.on(event, () => this.end({ reason: "closed" }));
  }

  get isOpen(): boolean {
    return this.#end === undefined;
  }

  /** The end of the session is reported only after all output has been read. */
  async read(bytesMax: number): Promise<ConsoleReply<"read">> {
    if (this.#bufferedBytes === 0 && this.isOpen) await this.#waitFor("readable");
    const all = Buffer.concat(this.#chunks);
    const rest = all.subarray(bytesMax);
    this.#chunks = [rest];
    this.#bufferedBytes = rest.length;
    if (rest.length < consoleLimits.windowBytes) this.#stream.resume();
    const end = rest.length === 0 ? this.#end : undefined;
    return { data: all.subarray(0, bytesMax).toString("base64"), ...(end && { end }) };
  }

  /** @returns false if nothing was written */
  async write(data: Buffer): Promise<boolean> {
    if (this.isOpen && this.#stream.writableNeedDrain) await this.#waitFor("writable");
    if (!this.isOpen || this.#stream.writableNeedDrain) return false;
    this.#stream.write(data);
    return true;
  }

  end(end: ConsoleEnd): void {
    this.#end ??= end;
    this.#stream.destroy();
    this.#changes.emit("readable");
    this.#changes.emit("writable");
  }

  async #waitFor(event: "readable" | "writable"): Promise<void> {
    await once(this.#changes, event, { signal: AbortSignal.timeout(consoleLimits.waitMs) }).catch(() => {});
  }
}
