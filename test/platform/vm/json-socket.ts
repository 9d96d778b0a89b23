/** Newline-delimited JSON over a Unix socket, as used by QEMU's monitor (QMP) and its guest agent. */
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";

/** A response, an error or an event. */
export interface Message {
  readonly id?: number;
  readonly return?: unknown;
  readonly error?: { readonly class: string; readonly desc: string };
  readonly event?: string;
  readonly data?: Readonly<Record<string, unknown>>;
}

/**
 * Matches responses to requests by id, because a response to a request from before a machine reset may come late or
 * never.
 */
export class JsonSocket {
  readonly #socket: Socket;
  readonly #onEvent: (message: Message, atMs: number) => void;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #asked = 0;

  private constructor(socket: Socket, onEvent: (message: Message, atMs: number) => void) {
    this.#socket = socket;
    this.#onEvent = onEvent;
    const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY });
    lines.on("line", (line) => this.#take(line)).on("error", () => {});
    socket.on("error", () => {});
    socket.on("close", () => this.forget("the machine is gone"));
  }

  /** @throws the socket's error if no process is listening yet */
  static async open(path: string, onEvent: (message: Message, atMs: number) => void = () => {}): Promise<JsonSocket> {
    const socket = connect(path);
    await new Promise<void>((resolve, reject) => socket.once("connect", resolve).once("error", reject));
    return new JsonSocket(socket, onEvent);
  }

  /** Sends a command and resolves with its result. @throws Error with the error description from the other end */
  ask(execute: string, args: object = {}): Promise<unknown> {
    const answer = Promise.withResolvers<unknown>();
    answer.promise.catch(() => {});
    this.#asked += 1;
    this.#waiting.set(this.#asked, answer);
    this.#socket.write(`${JSON.stringify({ execute, arguments: args, id: this.#asked })}\n`);
    return answer.promise;
  }

  /** Rejects all pending requests. */
  forget(why: string): void {
    for (const { reject } of this.#waiting.values()) reject(new Error(why));
    this.#waiting.clear();
  }

  close(): void {
    this.#socket.destroy();
  }

  #take(line: string): void {
    const atMs = performance.now();
    const message = parsed(line);
    if (message === undefined) return;
    if (message.event !== undefined) this.#onEvent(message, atMs);
    const answer = this.#waiting.get(message.id ?? 0);
    this.#waiting.delete(message.id ?? 0);
    if (message.error !== undefined) answer?.reject(new Error(message.error.desc));
    else answer?.resolve(message.return);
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
