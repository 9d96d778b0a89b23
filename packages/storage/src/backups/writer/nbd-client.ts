/** A read-only NBD client with one request at a time. See `doc/proto.md` of the NBD project. */

import { connect, type Socket } from "node:net";
import { AgentError } from "@berth/runtime/agent-error";

export interface NbdAddress {
  readonly socket: string;
  readonly name: string;
}

export interface Extent {
  readonly offset: number;
  readonly bytes: number;
  readonly flags: number;
}

export const allocationContext = "base:allocation";
export const extentFlags = { zero: 2, dirty: 1 } as const;

const option = { go: 7, structuredReply: 8, setContext: 10 } as const;
const optionReply = { ack: 1, info: 3, context: 4 } as const;
const command = { read: 0, blockStatus: 7 } as const;
const chunk = { data: 1, hole: 2, blockStatus: 5, error: 0x8000 } as const;
/** A request's length has 32 bits. */
const statusBytesMax = 2 ** 32 - 2 ** 29;

export class NbdClient implements Disposable {
  bytes = 0;
  readonly #socket: Socket;
  #unread: Buffer = Buffer.alloc(0);
  #wanted: { into: Buffer; resolve(): void; reject(error: Error): void } | undefined;
  #failure: Error | undefined;

  private constructor(path: string) {
    const staging = Buffer.allocUnsafeSlow(2 ** 18);
    const callback = (count: number) => this.#onData(staging.subarray(0, count));
    this.#socket = connect({ path, onread: { buffer: staging, callback } });
    const fail = (cause?: unknown) => {
      this.#failure ??= new AgentError(
        "OPERATION_FAILED",
        `the export has ended${cause instanceof Error ? `: ${cause.message}` : ""}`,
      );
      this.#wanted?.reject(this.#failure);
    };
    this.#socket.on("error", fail).on("close", fail);
  }

  /** @param context the one that `extents` reports */
  static async open({ socket, name }: NbdAddress, context?: string): Promise<NbdClient> {
    const client = new NbdClient(socket);
    try {
      await client.#negotiate(name, context);
      return client;
    } catch (error) {
      client[Symbol.dispose]();
      throw error;
    }
  }

  async read(offset: number, into: Buffer): Promise<void> {
    let filled = 0;
    for await (const { type, length } of this.#request(command.read, offset, into.length)) {
      const head = await this.#take(type === chunk.hole ? 12 : 8);
      const start = Number(head.readBigUInt64BE(0)) - offset;
      const bytes = type === chunk.hole ? head.readUInt32BE(8) : length - 8;
      if ((type !== chunk.hole && type !== chunk.data) || start < 0 || start + bytes > into.length) throw unexpected();
      if (type === chunk.hole) into.fill(0, start, start + bytes);
      else await this.#receive(into.subarray(start, start + bytes));
      filled += bytes;
    }
    if (filled !== into.length) throw unexpected();
  }

  /** Covers the range without gaps, in order. */
  async *extents(from = 0, to = this.bytes): AsyncGenerator<Extent> {
    for (let offset = from; offset < to; ) {
      let payload: Buffer | undefined;
      const asked = Math.min(to - offset, statusBytesMax);
      for await (const { type, length } of this.#request(command.blockStatus, offset, asked)) {
        if (type !== chunk.blockStatus || payload !== undefined) throw unexpected();
        payload = await this.#take(length);
      }
      if (payload === undefined || payload.length < 12 || payload.readUInt32BE(4) === 0) throw unexpected();
      for (let at = 4; at < payload.length && offset < to; at += 8) {
        const bytes = Math.min(payload.readUInt32BE(at), to - offset);
        yield { offset, bytes, flags: payload.readUInt32BE(at + 4) };
        offset += bytes;
      }
    }
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  async #negotiate(name: string, context: string | undefined): Promise<void> {
    if ((await this.#take(18)).toString("latin1", 0, 16) !== "NBDMAGICIHAVEOPT") throw unexpected();
    const [fixedNewStyle, noPadding] = [1, 2];
    this.#socket.write(word(fixedNewStyle | noPadding));
    await this.#option(option.structuredReply);
    if (context !== undefined) {
      const granted = await this.#option(option.setContext, counted(name), word(1), counted(context));
      if (!granted.some(({ type }) => type === optionReply.context))
        throw new AgentError("OPERATION_FAILED", `the export has no ${context}`);
    }
    const replies = await this.#option(option.go, counted(name), Buffer.alloc(2));
    const size = replies.find(({ type, data }) => type === optionReply.info && data.readUInt16BE(0) === 0);
    if (size === undefined) throw unexpected();
    this.bytes = Number(size.data.readBigUInt64BE(2));
  }

  async #option(code: number, ...parts: readonly Buffer[]) {
    const body = Buffer.concat(parts);
    this.#socket.write(Buffer.concat([Buffer.from("IHAVEOPT"), word(code), word(body.length), body]));
    const replies: { type: number; data: Buffer }[] = [];
    for (;;) {
      const head = await this.#take(20);
      const [type, data] = [head.readUInt32BE(12), await this.#take(head.readUInt32BE(16))];
      if (type === optionReply.ack) return replies;
      if (type >= 2 ** 31) throw new AgentError("OPERATION_FAILED", `the export cannot be opened: ${data}`);
      replies.push({ type, data });
    }
  }

  /** Yields the header of each chunk of the reply that has a payload, which the caller must then receive. */
  async *#request(type: number, offset: number, length: number) {
    const request = Buffer.alloc(28);
    request.writeUInt32BE(0x25609513, 0);
    request.writeUInt16BE(type, 6);
    request.writeBigUInt64BE(BigInt(offset), 16);
    request.writeUInt32BE(length, 24);
    this.#socket.write(request);
    for (let isDone = false; !isDone; ) {
      const head = await this.#take(20);
      if (head.readUInt32BE(0) !== 0x668e33ef) throw unexpected();
      const [kind, bytes] = [head.readUInt16BE(6), head.readUInt32BE(16)];
      isDone = (head.readUInt16BE(4) & 1) === 1;
      if (kind >= chunk.error) {
        const error = await this.#take(bytes);
        const message = error.toString("utf8", 6, 6 + error.readUInt16BE(4)) || `error ${error.readUInt32BE(0)}`;
        throw new AgentError("OPERATION_FAILED", `the disk cannot be read at byte ${offset}: ${message}`);
      }
      if (bytes > 0) yield { type: kind, length: bytes };
    }
  }

  async #take(bytes: number): Promise<Buffer> {
    const into = Buffer.allocUnsafe(bytes);
    await this.#receive(into);
    return into;
  }

  #receive(into: Buffer): Promise<void> | undefined {
    const copied = this.#unread.copy(into);
    this.#unread = this.#unread.subarray(copied);
    if (copied === into.length) return undefined;
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#wanted = { into: into.subarray(copied), resolve, reject };
      this.#socket.resume();
    });
  }

  /** @returns false to pause the socket, whose next read would overwrite the bytes that nobody has asked for yet */
  #onData(data: Buffer): boolean {
    const wanted = this.#wanted;
    const copied = wanted === undefined ? 0 : data.copy(wanted.into);
    this.#unread = data.subarray(copied);
    if (wanted !== undefined) wanted.into = wanted.into.subarray(copied);
    if (wanted?.into.length === 0) {
      this.#wanted = undefined;
      wanted.resolve();
    }
    return this.#unread.length === 0;
  }
}

const unexpected = () => new AgentError("OPERATION_FAILED", "the export has sent an unexpected reply");

function word(value: number): Buffer {
  const buffer = Buffer.alloc(4);
  buffer.writeUInt32BE(value);
  return buffer;
}

function counted(text: string): Buffer {
  return Buffer.concat([word(Buffer.byteLength(text)), Buffer.from(text)]);
}

export async function exportBytes(address: NbdAddress): Promise<number> {
  using client = await NbdClient.open(address);
  return client.bytes;
}
