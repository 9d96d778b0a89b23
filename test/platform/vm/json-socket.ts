/** Newline-delimited JSON over a Unix socket, as used by QEMU's monitor (QMP) and its guest agent. */
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";

export interface Message {
  readonly id?: number;
  readonly return?: unknown;
  readonly error?: { readonly class: string; readonly desc: string };
  readonly event?: string;
  readonly data?: Readonly<Record<string, unknown>>;
}

/** Matches responses by id, because the response to a request from before a machine reset may come late or never. */
export class JsonSocket {
  readonly #socket: Socket;
  readonly #onEvent: (message: Message, atMs: number) => void;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;

  private constructor(socket: Socket, onEvent: (message: Message, atMs: number) => void) {
    this.#socket = socket;
    this.#onEvent = onEvent;
    const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY });
    lines.on("line", (line) => this.#receive(line)).on("error", () => {});
    socket.on("error", () => {});
    socket.on("close", () => this.rejectPending("the machine is gone"));
  }

  /** @throws the socket's error if no process is listening yet */
  static async open(path: string, onEvent: (message: Message, atMs: number) => void = () => {}): Promise<JsonSocket> {
    const socket = connect(path);
    await new Promise<void>((resolve, reject) => socket.once("connect", resolve).once("error", reject));
    return new JsonSocket(socket, onEvent);
  }

  request(execute: string, args: object = {}): Promise<unknown> {
    const response = Promise.withResolvers<unknown>();
    response.promise.catch(() => {});
    this.#lastId += 1;
    this.#waiting.set(this.#lastId, response);
    this.#socket.write(`${JSON.stringify({ execute, arguments: args, id: this.#lastId })}\n`);
    return response.promise;
  }

  rejectPending(reason: string): void {
    for (const { reject } of this.#waiting.values()) reject(new Error(reason));
    this.#waiting.clear();
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(line: string): void {
    const atMs = performance.now();
    const message = parsed(line);
    if (message === undefined) return;
    if (message.event !== undefined) this.#onEvent(message, atMs);
    const response = this.#waiting.get(message.id ?? 0);
    this.#waiting.delete(message.id ?? 0);
    if (message.error !== undefined) response?.reject(new Error(message.error.desc));
    else response?.resolve(message.return);
  }
}

/** Tolerates the partial line that a guest agent leaves when it is interrupted. */
function parsed(line: string): Message | undefined {
  try {
    return JSON.parse(line.replace(/^[^{]*/, "")) as Message;
  } catch {
    return undefined;
  }
}
