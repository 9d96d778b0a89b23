import { mkdtemp, rm } from "node:fs/promises";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Codec } from "../src/codec.ts";
import {
  decodeHeader,
  encodeFrame,
  type FrameHeader,
  FrameSplitter,
  headerBytes,
  keepAliveProgram,
  messageStatus,
  messageType,
  programVersion,
  remoteProgram,
} from "../src/frame.ts";
import { connectionProcedures, hostProcedures } from "../src/host.ts";
import { XdrReader } from "../src/xdr.ts";

export interface ReceivedCall {
  readonly header: FrameHeader;
  readonly payload: XdrReader;
}

export class Peer {
  readonly socket: Socket;
  readonly calls: ReceivedCall[] = [];
  wasAskedToClose = false;
  readonly keepAlives: FrameHeader[] = [];

  constructor(socket: Socket) {
    this.socket = socket;
  }

  reply<T>(call: ReceivedCall, codec: Codec<T>, value: T): void {
    this.socket.write(replyFrame(call.header, codec, value));
  }

  refuse(call: ReceivedCall, error: { code: number; domain: number; message: string | null; level?: number }): void {
    this.socket.write(
      encodeFrame({ ...call.header, type: messageType.reply, status: messageStatus.error }, (writer) => {
        writer.int32(error.code);
        writer.int32(error.domain);
        writer.bool(error.message !== null);
        if (error.message !== null) writer.string(error.message, 1 << 20);
        writer.int32(error.level ?? 2);
        for (let absent = 0; absent < 4; absent++) writer.bool(false);
        writer.int32(0);
        writer.int32(0);
        writer.bool(false);
      }),
    );
  }

  event<T>(procedure: number, codec: Codec<T>, value: T): void {
    this.socket.write(eventFrame(procedure, codec, value));
  }

  /** Sends a ping (1) or pong (2). */
  keepAlive(procedure: number): void {
    this.socket.write(
      encodeFrame(
        { program: keepAliveProgram, version: 1, procedure, type: messageType.message, serial: 0, status: 0 },
        () => {},
      ),
    );
  }
}

export function replyFrame<T>(header: FrameHeader, codec: Codec<T>, value: T): Buffer {
  const reply = { ...header, type: messageType.reply, status: messageStatus.ok };
  return encodeFrame(reply, (writer) => codec.encode(writer, value));
}

/** The procedure that most tests call, because its result is a single string. */
export const hostname = hostProcedures.hostname;

export function goodReply(call: ReceivedCall): Buffer {
  return replyFrame(call.header, hostname.result, "h1");
}

export function eventFrame<T>(procedure: number, codec: Codec<T>, value: T): Buffer {
  const header = {
    program: remoteProgram,
    version: programVersion,
    procedure,
    type: messageType.message,
    serial: 0,
    status: 0,
  };
  return encodeFrame(header, (writer) => codec.encode(writer, value));
}

/** Handles each call that arrives after the handshake. */
export type Script = (call: ReceivedCall, peer: Peer) => void;

export interface HandshakeOptions {
  /** @default [0], no authentication */
  readonly authTypes?: readonly number[];
  /** @default true */
  readonly keepAlive?: boolean;
  /** @default false: the test inspects the pings itself */
  readonly answerPings?: boolean;
  /** Ignores all calls, including the handshake. @default false */
  readonly silent?: boolean;
}

export class ScriptedServer {
  readonly peers: Peer[] = [];
  readonly #server: Server;
  readonly #directory: string;
  readonly #script: Script;
  readonly #handshake: HandshakeOptions;

  constructor(directory: string, script: Script, handshake: HandshakeOptions) {
    this.#directory = directory;
    this.#script = script;
    this.#handshake = handshake;
    this.#server = createServer((socket) => this.#accept(socket));
  }

  static async start(script: Script, handshake: HandshakeOptions = {}): Promise<ScriptedServer> {
    const directory = await mkdtemp(join(tmpdir(), "scripted-"));
    const server = new ScriptedServer(directory, script, handshake);
    await server.listen();
    return server;
  }

  get socketPath(): string {
    return join(this.#directory, "sock");
  }

  get uri(): string {
    return `test:///default?socket=${this.socketPath}`;
  }

  get peer(): Peer {
    const peer = this.peers.at(-1);
    if (peer === undefined) throw new Error("no client has connected yet");
    return peer;
  }

  listen(): Promise<void> {
    return new Promise((resolve) => this.#server.listen(this.socketPath, resolve));
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const peer of this.peers) peer.socket.destroy();
    await closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#server.listening) await this.close();
    await rm(this.#directory, { recursive: true, force: true });
  }

  #accept(socket: Socket): void {
    const peer = new Peer(socket);
    const splitter = new FrameSplitter();
    this.peers.push(peer);
    socket.on("error", () => {});
    socket.on("data", (chunk) => {
      for (const frame of splitter.push(chunk)) this.#receive(peer, Buffer.from(frame));
    });
  }

  #receive(peer: Peer, frame: Buffer): void {
    const header = decodeHeader(frame);
    if (header.program === keepAliveProgram) {
      peer.keepAlives.push(header);
      if (this.#handshake.answerPings === true && header.procedure === 1) peer.keepAlive(2);
      return;
    }
    if (this.#handshake.silent === true) return;
    const call = { header, payload: new XdrReader(frame, headerBytes) };
    const { authTypes = [0], keepAlive = true } = this.#handshake;
    const { authList, supportsFeature, open, close } = connectionProcedures;
    switch (header.procedure) {
      case authList.number:
        peer.reply(call, authList.result, authTypes);
        break;
      case supportsFeature.number:
        peer.reply(call, supportsFeature.result, keepAlive);
        break;
      case open.number:
      case close.number:
        peer.wasAskedToClose = header.procedure === close.number;
        peer.reply(call, open.result, undefined);
        break;
      default:
        peer.calls.push(call);
        this.#script(call, peer);
    }
  }
}
