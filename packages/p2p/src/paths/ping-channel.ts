import type { Connection, Stream } from "@libp2p/interface";
import type { AwakeClock } from "../failure-detection/awake-clock.ts";
import { abortConnections } from "../failure-detection/silent-links.ts";
import type { PeerTally } from "../peer-tally.ts";
import type { PeerTiming } from "../peer-timing.ts";
import { type Ping, pingSchema } from "../schemas/path-schema.ts";
import { decodeFrame, encodeFrame } from "../schemas/wire-codec.ts";
import { FrameChannel } from "../transport/frame-channel.ts";

export interface PingChannelDependencies {
  readonly clock: AwakeClock;
  readonly timing: PeerTiming;
  readonly tally: PeerTally;
}

/** The only stream of a standby or probe connection. Either side may ping. Times are read from the `AwakeClock`. */
export class PingChannel {
  readonly connection: Connection;
  receivedMs: number;
  /** When the outstanding ping was sent, if there is one. */
  pingedMs: number | undefined;
  readonly #deps: PingChannelDependencies;
  readonly #frames: FrameChannel;
  #pong: PromiseWithResolvers<boolean> | undefined;
  #isOpen = true;

  constructor(connection: Connection, stream: Stream, deps: PingChannelDependencies) {
    this.connection = connection;
    this.#deps = deps;
    this.receivedMs = deps.clock.nowMs;
    const onEnd = () => {
      this.#isOpen = false;
      this.#pong?.resolve(false);
    };
    const init = { frameMs: deps.timing.frameMs, tally: deps.tally };
    this.#frames = new FrameChannel(stream, { onFrame: (bytes) => this.#onFrame(bytes), onEnd }, init);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Shares an outstanding ping. True when the pong arrives with the same padding, false if the channel ends first. */
  ping(paddingBytes = 0): Promise<boolean> {
    if (!this.#isOpen) return Promise.resolve(false);
    if (this.#pong === undefined) {
      this.#pong = Promise.withResolvers();
      this.pingedMs = this.#deps.clock.nowMs;
      this.#send({ t: "ping", padding: " ".repeat(paddingBytes) });
    }
    return this.#pong.promise;
  }

  close(why: string): void {
    abortConnections([this.connection], why);
    this.#frames.end();
  }

  #send(frame: Ping): void {
    this.#frames.offer(encodeFrame(frame), "urgent");
  }

  #onFrame(bytes: Uint8Array): void {
    const frame = decodeFrame(bytes, pingSchema);
    if (frame.kind !== "ok") {
      this.#deps.tally.warn(frame.kind, `invalid ping from ${this.connection.remoteAddr}`);
      this.close("invalid ping");
      return;
    }
    this.receivedMs = this.#deps.clock.nowMs;
    if (frame.value.t === "ping") {
      this.#send({ ...frame.value, t: "pong" });
      return;
    }
    this.#pong?.resolve(true);
    this.#pong = undefined;
    this.pingedMs = undefined;
  }
}
