import { AgentError } from "@berth/runtime/agent-error";
import type { Stream } from "@libp2p/interface";
import * as limits from "../peer-limits.ts";
import type { PeerTally } from "../peer-tally.ts";
import { frameBytesMax } from "../schemas/wire-codec.ts";
import { FrameReader, FrameTooLongError, joinFrames } from "./frame-reader.ts";

interface QueuedFrame {
  readonly bytes: Uint8Array;
  readonly untilMs: number;
}

export interface FrameEvents {
  readonly onFrame: (bytes: Uint8Array) => void;
  /** Called once, whichever side ended the channel. `error` is absent after an orderly close. */
  readonly onEnd: (error?: Error) => void;
}

export interface FrameChannelInit {
  readonly frameMs: number;
  readonly tally: PeerTally;
}

/**
 * Sends and receives length-prefixed frames on a stream. Sending never blocks: frames are queued, votes before gossip,
 * within limits on count, size and age. If the peer does not read, the oldest frames are dropped and eventually the
 * stream is closed. Frames that are queued together are sent in one write.
 */
export class FrameChannel {
  readonly #stream: Stream;
  readonly #events: FrameEvents;
  readonly #init: FrameChannelInit;
  readonly #reader = new FrameReader(frameBytesMax);
  readonly #urgent: QueuedFrame[] = [];
  readonly #bulk: QueuedFrame[] = [];
  #queuedBytes = 0;
  #isWriteDue = false;
  /** Runs while the stream applies backpressure. Nothing is written until the stream drains. */
  #drainTimer: NodeJS.Timeout | undefined;
  #ended = false;

  constructor(stream: Stream, events: FrameEvents, init: FrameChannelInit) {
    this.#stream = stream;
    this.#events = events;
    this.#init = init;
    stream.addEventListener("message", ({ data }) => this.#read(data.subarray()));
    stream.addEventListener("drain", () => this.#onDrain());
    stream.addEventListener("remoteCloseWrite", () => this.end());
    stream.addEventListener("close", (event) => this.end(event.error));
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Queues a frame. Returns false if the channel has ended or the queue is full of more urgent frames. */
  offer(bytes: Uint8Array, priority: "urgent" | "bulk"): boolean {
    if (this.#ended) return false;
    while (!this.#hasCapacity(bytes)) {
      // Drop the oldest gossip first, because the digest exchange repairs its loss.
      const dropped = this.#bulk.shift() ?? (priority === "urgent" ? this.#urgent.shift() : undefined);
      if (dropped === undefined) return false;
      this.#queuedBytes -= dropped.bytes.length;
      this.#init.tally.count("slow-reader");
    }
    const queue = priority === "urgent" ? this.#urgent : this.#bulk;
    queue.push({ bytes, untilMs: performance.now() + this.#init.frameMs });
    this.#queuedBytes += bytes.length;
    if (!this.#isWriteDue) {
      this.#isWriteDue = true;
      queueMicrotask(() => this.#write());
    }
    return true;
  }

  end(error?: Error): void {
    if (this.#ended) return;
    this.#ended = true;
    clearTimeout(this.#drainTimer);
    this.#urgent.length = 0;
    this.#bulk.length = 0;
    this.#queuedBytes = 0;
    this.#stream.abort(error ?? new AgentError("ABORTED", "channel ended"));
    this.#events.onEnd(error);
  }

  #hasCapacity(bytes: Uint8Array): boolean {
    const frames = this.#urgent.length + this.#bulk.length;
    return frames < limits.queueFramesMax && this.#queuedBytes + bytes.length <= limits.queueBytesMax;
  }

  #write(): void {
    this.#isWriteDue = false;
    try {
      while (!this.#ended && this.#drainTimer === undefined) {
        const batch = this.#takeBatch();
        if (batch.length === 0) return;
        const canSendMore = this.#stream.send(joinFrames(batch));
        this.#init.tally.count("sent", batch.length);
        if (!canSendMore) this.#waitForReader();
      }
    } catch (error) {
      this.end(asError(error));
    }
  }

  #waitForReader(): void {
    this.#drainTimer = setTimeout(() => {
      this.#init.tally.warn("slow-reader", "a peer stopped reading its stream, which was closed");
      this.end(new AgentError("ABORTED", "the peer stopped reading"));
    }, this.#init.frameMs);
  }

  #onDrain(): void {
    if (this.#drainTimer === undefined) return;
    clearTimeout(this.#drainTimer);
    this.#drainTimer = undefined;
    this.#write();
  }

  #takeBatch(): Uint8Array[] {
    const batch: Uint8Array[] = [];
    const now = performance.now();
    for (let bytes = 0; bytes < frameBytesMax; ) {
      const next = this.#urgent.shift() ?? this.#bulk.shift();
      if (next === undefined) break;
      this.#queuedBytes -= next.bytes.length;
      if (next.untilMs < now) {
        this.#init.tally.count("expired");
        continue;
      }
      batch.push(next.bytes);
      bytes += next.bytes.length;
    }
    return batch;
  }

  #read(chunk: Uint8Array): void {
    try {
      for (const frame of this.#reader.frames(chunk)) {
        if (this.#ended) return;
        this.#events.onFrame(frame);
      }
    } catch (error) {
      if (error instanceof FrameTooLongError) {
        this.#init.tally.warn("oversize", "a peer announced a message that exceeds the size limit");
      }
      this.end(asError(error));
    }
  }
}

function asError(error: unknown): Error {
  return error instanceof Error ? error : new AgentError("ABORTED", String(error));
}
