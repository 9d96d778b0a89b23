/** One socket to a daemon. A protocol violation ends the connection, since the rest of the stream cannot be trusted. */
import { connect, type Socket } from "node:net";
import { CallQueue } from "./call.ts";
import type { CallOptions } from "./call-options.ts";
import { clientError, LibvirtError } from "./errors.ts";
import {
  decodeHeader,
  type FrameHeader,
  FrameSplitter,
  headerBytes,
  keepAliveProgram,
  messageStatus,
  messageType,
  programVersion,
  qemuProgram,
  remoteProgram,
} from "./frame.ts";
import { KeepAlive, type KeepAliveInit } from "./keepalive.ts";
import type { Caller, Procedure } from "./procedure.ts";
import { CallStream } from "./stream.ts";
import { onTimeoutOrAbort, type Patience } from "./wait-limits.ts";
import { XdrReader } from "./xdr.ts";

/** @throws LibvirtError `DECODE` if the event's payload is malformed */
export type EventHandler = (reader: XdrReader) => void;

/** Keepalive messages are dropped above this many unsent bytes, which show that the daemon is not reading. */
const pongsBytesMaximum = 64 << 10;

/** How long a socket stays open for its last replies, and how much of that time delays {@link Channel.closed}. */
const [lingerMs, lingerWaitMs] = [60_000, 250];

export class Channel implements Caller {
  /** Whether the daemon has been asked for events on this connection. */
  hasCallbacks = false;
  readonly #closed = Promise.withResolvers<LibvirtError | undefined>();
  /** Resolves when the connection ends: with the error, or with undefined after {@link close}. Never rejects. */
  readonly closed: Promise<LibvirtError | undefined> = this.#closed.promise;
  readonly #socket: Socket;
  readonly #splitter = new FrameSplitter();
  readonly #calls: CallQueue;
  readonly #keepAlive: KeepAlive;
  readonly #events = new Map<number, EventHandler>();
  #failure: LibvirtError | undefined;
  #lastReply: FrameHeader | undefined;
  #stream: CallStream | undefined;
  #lastReplies = 0;

  /** Takes ownership of a connected socket. */
  constructor(socket: Socket, deadlineMs: number) {
    this.#socket = socket;
    const write = (frame: Buffer) => void socket.write(frame);
    this.#calls = new CallQueue(write, deadlineMs);
    const writeIfRead = (frame: Buffer) => void (socket.writableLength < pongsBytesMaximum && socket.write(frame));
    this.#keepAlive = new KeepAlive(writeIfRead, (error) => this.#end(error));
    socket.on("data", (chunk) => this.#receive(chunk));
    socket.on("error", (cause) => this.#end(clientError("CONNECTION_LOST", cause.message, { cause })));
    socket.on("end", () => this.#end(this.#lost()));
    socket.on("close", () => {
      this.#end(this.#lost());
      this.#reportEnd();
    });
  }

  /**
   * Whether the daemon can be asked to close the connection now. A client with event callbacks never asks, because that
   * call is one more during which it could be disconnected; see `#mustLinger`.
   */
  get mayClose(): boolean {
    return this.#calls.free && !this.hasCallbacks;
  }

  /** libvirtd 9 can crash while it frees the event callbacks of a client that has disconnected during a call. */
  get #mustLinger(): boolean {
    return this.hasCallbacks && this.#calls.unanswered > 0;
  }

  get ended(): boolean {
    return this.#failure !== undefined;
  }

  call<Args extends readonly unknown[], Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
    onResult?: (result: Result) => void,
  ): Promise<Result> {
    return this.#calls.submit(procedure, args, options, onResult);
  }

  /** Makes a call that opens a stream. The stream then owns the connection and closes it when it is destroyed. */
  async openStream<Args extends readonly unknown[]>(
    procedure: Procedure<Args, unknown>,
    args: Args,
    options?: CallOptions,
  ): Promise<CallStream> {
    if (this.#stream !== undefined) throw new TypeError("this connection already carries a stream");
    await this.call(procedure, args, options, () => {
      this.#stream = new CallStream(this.#socket, this.#lastReply as FrameHeader);
    });
    return this.#stream as unknown as CallStream;
  }

  /** Routes the events with this procedure number to `handler`. Events without a handler are dropped. */
  onEvent(procedureNumber: number, handler: EventHandler): void {
    this.#events.set(procedureNumber, handler);
  }

  startKeepAlive(init: KeepAliveInit): void {
    this.#keepAlive.start(init);
  }

  close(reason = clientError("CONNECTION_CLOSED", "the connection was closed by this side")): void {
    this.#end(reason);
  }

  #receive(chunk: Buffer): void {
    this.#keepAlive.recordInput();
    // Batch the queued calls that these replies release into one write.
    this.#socket.cork();
    try {
      for (const frame of this.#splitter.push(chunk)) {
        const header = decodeHeader(frame);
        if (this.ended && header.program !== keepAliveProgram) this.#discard(header);
        else if (this.#stream?.owns(header)) this.#stream.receive(header, frame);
        else this.#dispatch(header, new XdrReader(frame, headerBytes));
        if (this.#socket.destroyed) return;
      }
    } catch (error) {
      if (!(error instanceof LibvirtError)) throw error;
      this.#end(error);
      this.#socket.destroy();
    } finally {
      this.#socket.uncork();
    }
  }

  #dispatch(header: FrameHeader, reader: XdrReader): void {
    const { program, version, type, status, procedure } = header;
    const known = [remoteProgram, qemuProgram, keepAliveProgram].includes(program);
    if (!known || version !== programVersion) {
      throw clientError("PROTOCOL", `libvirt sent a frame of program 0x${program.toString(16)} version ${version}`);
    }
    if (program === keepAliveProgram) {
      this.#keepAlive.receive(header);
    } else if (type === messageType.reply && (status === messageStatus.ok || status === messageStatus.error)) {
      this.#lastReply = header;
      this.#calls.reply(header, reader);
    } else if (type === messageType.message && status === messageStatus.ok) {
      // A malformed event ends the connection, because its listener would otherwise miss it silently.
      this.#events.get(procedure)?.(reader);
    } else {
      throw clientError("PROTOCOL", `libvirt sent an unexpected frame of type ${type} and status ${status}`);
    }
  }

  #lost(): LibvirtError {
    const where = this.#splitter.insideFrame ? " in the middle of a frame" : "";
    return clientError("CONNECTION_LOST", `libvirt closed the connection${where}`);
  }

  #end(error: LibvirtError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#keepAlive.stop();
    if (this.#mustLinger && ["CONNECTION_CLOSED", "KEEPALIVE_TIMEOUT"].includes(error.code)) this.#linger();
    else this.#socket.destroy();
    this.#calls.fail(error);
  }

  #linger(): void {
    this.#lastReplies = this.#calls.unanswered;
    const report = setTimeout(() => this.#reportEnd(), lingerWaitMs);
    const limit = setTimeout(() => this.#socket.destroy(), lingerMs).unref();
    this.#socket.unref().once("close", () => {
      clearTimeout(report);
      clearTimeout(limit);
    });
  }

  #discard({ type }: FrameHeader): void {
    if (type === messageType.reply) this.#lastReplies -= 1;
    if (this.#lastReplies === 0) this.#socket.destroy();
  }

  #reportEnd(): void {
    this.#closed.resolve(this.#failure?.code === "CONNECTION_CLOSED" ? undefined : this.#failure);
  }
}

export function dial(socketPath: string, waitOptions: Patience): Promise<Socket> {
  const { signal } = waitOptions;
  const cancellationError = (code: "ABORTED" | "DEADLINE") =>
    clientError(code, `the connection attempt to ${socketPath} was aborted`, { cause: signal?.reason });
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw cancellationError("ABORTED");
    const socket = connect(socketPath);
    const disarm = onTimeoutOrAbort(waitOptions, (code) => fail(cancellationError(code)));
    const connected = () => {
      disarm();
      socket.off("error", failed);
      resolve(socket);
    };
    const failed = (cause: Error) => fail(clientError("CONNECT_FAILED", connectProblem(socketPath, cause), { cause }));
    const fail = (error: LibvirtError) => {
      disarm();
      socket.off("connect", connected);
      socket.destroy();
      reject(error);
    };
    socket.once("connect", connected).on("error", failed);
  });
}

function connectProblem(socketPath: string, cause: NodeJS.ErrnoException): string {
  switch (cause.code) {
    case "ENOENT":
      return `there is no socket ${socketPath}: is libvirtd, or the driver's daemon, running?`;
    case "EACCES":
    case "EPERM":
      return `no permission for ${socketPath}: run as root or as a member of the group that owns it`;
    case "ECONNREFUSED":
      return `no process listens on ${socketPath}: libvirt's daemon has stopped`;
    default:
      return `cannot connect to ${socketPath}: ${cause.message}`;
  }
}
