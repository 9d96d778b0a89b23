import type { Message } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection, Stream } from "@libp2p/interface";
import type { AgentNotice } from "../agent-notice.ts";
import type { AwakeClock } from "../failure-detection/awake-clock.ts";
import type { Member } from "../peer-network.ts";
import type { PeerTally } from "../peer-tally.ts";
import type { PeerTiming } from "../peer-timing.ts";
import {
  type GossipPosition,
  type Hello,
  heartbeatSchema,
  helloSchema,
  linkFrameSchema,
  type NoticeFrame,
  type Probe,
  type ProbeReply,
} from "../schemas/frame-schema.ts";
import type { PathReport } from "../schemas/path-schema.ts";
import { type Decoded, decodeFrame, encodeFrame } from "../schemas/wire-codec.ts";
import { FrameChannel } from "./frame-channel.ts";
import { NoticeAssembly, splitText } from "./notice-parts.ts";

/** A few malformed frames may come from a different release. This many indicate an attack or a bug. */
const malformedMax = 32;
const beatsRemembered = 16;

export interface PeerLinkDependencies {
  readonly fleet: string;
  readonly tally: PeerTally;
  readonly timing: PeerTiming;
  readonly clock: AwakeClock;
  readonly hello: (member: Member) => Hello;
}

export interface PeerLinkEvents {
  /** Called when the link has replaced any older link, before anything is received on it. */
  readonly onOpened: (link: PeerLink) => void;
  readonly onHello: (link: PeerLink, hello: Hello) => void;
  /** Called for every valid frame after the hello. */
  readonly onActivity: (link: PeerLink) => void;
  readonly onMessage: (link: PeerLink, message: Message) => void;
  readonly onNotice: (link: PeerLink, notice: AgentNotice) => void;
  readonly onProbe: (link: PeerLink, probe: Probe) => void;
  readonly onProbed: (link: PeerLink, reply: ProbeReply) => void;
  readonly onPaths: (link: PeerLink, report: PathReport) => void;
  readonly isAllowed: (link: PeerLink, bytes: number) => boolean;
  readonly onPosition: (link: PeerLink, position: GossipPosition) => void;
  readonly onEnd: (link: PeerLink) => void;
}

export interface PeerLinkEnds {
  readonly connection: Connection;
  readonly member: Member;
  readonly major: number;
}

/** One connection to one member: a stream for messages and one for heartbeats. Both end together. */
export class PeerLink {
  readonly connection: Connection;
  readonly member: Member;
  readonly major: number;
  readonly openedMs: number;
  readonly #deps: PeerLinkDependencies;
  readonly #events: PeerLinkEvents;
  readonly #messages: FrameChannel;
  readonly #sentMs = new Map<number, number>();
  readonly #notices = new NoticeAssembly();
  #noticeNumber = 0;
  #beats: FrameChannel | undefined;
  #hello: Hello | undefined;
  #beatNumber = 0;
  #echoed = 0;
  #lastInterval = -1;
  #receivedBeat = { n: 0, atMs: 0 };
  #malformed = 0;
  #roundTripMs: number | undefined;
  #ended = false;

  constructor(ends: PeerLinkEnds, stream: Stream, deps: PeerLinkDependencies, events: PeerLinkEvents) {
    this.connection = ends.connection;
    this.member = ends.member;
    this.major = ends.major;
    this.#deps = deps;
    this.#events = events;
    this.openedMs = deps.clock.nowMs;
    this.#messages = this.#channel(stream, (bytes) => this.#onMessageFrame(bytes));
    this.#messages.offer(encodeFrame(deps.hello(ends.member)), "urgent");
  }

  get hello(): Hello | undefined {
    return this.#hello;
  }

  /** Whether both streams are open and the peer's hello has arrived. */
  get isEstablished(): boolean {
    return !this.#ended && this.#hello !== undefined && this.#beats !== undefined;
  }

  get roundTripMs(): number | undefined {
    return this.#roundTripMs;
  }

  /** Age of the oldest recent heartbeat that the peer has not echoed; 0 if there is none. */
  get unechoedMs(): number {
    const sentMs = this.#sentMs.get(Math.max(this.#echoed, this.#beatNumber - beatsRemembered) + 1);
    return sentMs === undefined ? 0 : performance.now() - sentMs;
  }

  get queuedBytes(): number {
    return this.#messages.queuedBytes;
  }

  attachHeartbeats(stream: Stream): void {
    if (this.#ended || this.#beats !== undefined) {
      stream.abort(new AgentError("ABORTED", "a heartbeat stream is already open"));
      return;
    }
    this.#beats = this.#channel(stream, (bytes) => this.#onBeatFrame(bytes));
  }

  send(bytes: Uint8Array, priority: "urgent" | "bulk"): boolean {
    return this.#messages.offer(bytes, priority);
  }

  /** For the frames that keep a link open, which an outdated peer must get only if it knows them. */
  can(feature: "probe" | "paths"): boolean {
    return this.#hello?.features.includes(feature) === true;
  }

  /** Sends a notice, in as many frames as it needs; false if the queue is full. */
  sendNotice(text: string): boolean {
    this.#noticeNumber += 1;
    const chunks = splitText(text);
    return chunks.every((chunk, part) => {
      const frame: NoticeFrame = { t: "notice", id: this.#noticeNumber, part, parts: chunks.length, text: chunk };
      return this.#messages.offer(encodeFrame(frame), "bulk");
    });
  }

  sendProbe(frame: Probe | ProbeReply): void {
    this.#messages.offer(encodeFrame(frame), "urgent");
  }

  /**
   * Sends a heartbeat once per `pauseMs` of wall-clock time, at the offset `phase` (0 to 1). With the same phase all
   * hosts send at the same time, so that each wakes once to write all heartbeats and once to read them.
   */
  beat({ pauseMs, phase }: { readonly pauseMs: number; readonly phase: number }): void {
    const now = performance.now();
    // Count intervals, so that a late tick skips no heartbeat. The quarter tick tolerates a timer that fires early.
    const interval = Math.floor((Date.now() + this.#deps.timing.tickMs / 4) / pauseMs + phase);
    if (this.#beats === undefined || interval === this.#lastInterval) return;
    this.#lastInterval = interval;
    this.#beatNumber += 1;
    this.#sentMs.set(this.#beatNumber, now);
    this.#sentMs.delete(this.#beatNumber - beatsRemembered);
    const { life, seq } = this.#deps.hello(this.member);
    const { n, atMs } = this.#receivedBeat;
    const heldMs = n === 0 ? 0 : now - atMs;
    this.#beats.offer(encodeFrame({ t: "beat", life, seq, n: this.#beatNumber, echo: n, heldMs }), "urgent");
  }

  /** Ends both streams. The connection stays open for its other streams. */
  end(error?: Error): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#messages.end(error);
    this.#beats?.end(error);
    this.#events.onEnd(this);
  }

  #channel(stream: Stream, onFrame: (bytes: Uint8Array) => void): FrameChannel {
    const { tally, timing } = this.#deps;
    return new FrameChannel(stream, { onFrame, onEnd: (error) => this.end(error) }, { frameMs: timing.frameMs, tally });
  }

  #onMessageFrame(bytes: Uint8Array): void {
    if (this.#hello === undefined) {
      this.#onHello(this.#valid(decodeFrame(bytes, helloSchema)));
      return;
    }
    if (!this.#isAllowed(bytes)) return;
    const frame = this.#valid(decodeFrame(bytes, linkFrameSchema));
    if (frame === undefined) return;
    this.#events.onActivity(this);
    switch (frame.t) {
      case "message":
        this.#events.onMessage(this, frame.m);
        return;
      case "notice":
        this.#onNoticePart(frame);
        return;
      case "probe":
        this.#events.onProbe(this, frame);
        return;
      case "probed":
        this.#events.onProbed(this, frame);
        return;
      case "paths":
        this.#events.onPaths(this, frame);
        return;
    }
  }

  #onNoticePart(frame: NoticeFrame): void {
    const arrival = this.#notices.take(frame);
    if (arrival.kind === "waiting") return;
    if (arrival.kind === "replayed") {
      this.#deps.tally.warn("replayed", `${this.member.hostId} sent duplicate notice ${frame.id}`, this.member.hostId);
      return;
    }
    const notice = this.#valid(arrival);
    if (notice !== undefined) this.#events.onNotice(this, notice);
  }

  /** Applies the rate limit. Called before decoding, so that a flood costs as little as possible. */
  #isAllowed(bytes: Uint8Array): boolean {
    if (this.#events.isAllowed(this, bytes.length)) return true;
    this.#deps.tally.warn("flooded", `${this.member.hostId} exceeds the message rate limit`, this.member.hostId);
    return false;
  }

  #onHello(hello: Hello | undefined): void {
    const { hostId } = this.member;
    if (hello === undefined) {
      this.end();
    } else if (hello.fleet !== this.#deps.fleet) {
      this.#deps.tally.warn("wrong-fleet", `${hostId} claims to belong to fleet ${hello.fleet}`, hostId);
      this.end();
    } else if (hello.host !== hostId) {
      this.#deps.tally.warn("malformed", `${hostId} identifies as ${hello.host}`, hostId);
      this.end();
    } else {
      this.#hello = hello;
      this.#events.onHello(this, hello);
    }
  }

  #onBeatFrame(bytes: Uint8Array): void {
    if (!this.#isAllowed(bytes)) return;
    const beat = this.#valid(decodeFrame(bytes, heartbeatSchema));
    if (beat === undefined) return;
    const { hostId } = this.member;
    if (beat.n <= this.#receivedBeat.n) {
      this.#deps.tally.warn("replayed", `${hostId} sent duplicate heartbeat ${beat.n}`, hostId);
      return;
    }
    const now = performance.now();
    this.#receivedBeat = { n: beat.n, atMs: now };
    this.#echoed = beat.echo;
    const sentMs = this.#sentMs.get(beat.echo);
    if (sentMs !== undefined) this.#roundTripMs = Math.max(0, now - sentMs - beat.heldMs);
    this.#events.onActivity(this);
    this.#events.onPosition(this, beat);
  }

  #valid<T>(decoded: Decoded<T>): T | undefined {
    switch (decoded.kind) {
      case "ok":
        return decoded.value;
      case "oversize":
        this.#deps.tally.warn("oversize", "a message from a peer exceeds the size limit", this.member.hostId);
        this.end();
        return undefined;
      case "malformed":
        this.#deps.tally.warn("malformed", `invalid message from a peer: ${decoded.reason}`, this.member.hostId);
        this.#malformed += 1;
        if (this.#malformed >= malformedMax) this.end();
        return undefined;
    }
  }
}
