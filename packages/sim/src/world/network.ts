import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";

/**
 * The quality of the simulated network, in which any message may be delayed, lost, duplicated or reordered.
 *
 * A link is one direction between two hosts. Cuts are counted, so that two overlapping partitions heal independently. A
 * cut is checked both when a message leaves and when it arrives, so messages in flight are lost too. Loss, duplication
 * and delay apply to the whole network. In addition, each host may have its own delay in each direction.
 */
export interface LinkQuality {
  readonly loss: number;
  /** Probability that a message arrives a second time, later. */
  readonly duplicate: number;
  /** Delay range of an ordinary message. The random delay per message also reorders messages. */
  readonly delayLowMs: number;
  readonly delayHighMs: number;
  /** Probability that a message takes a delay of up to {@link lateMs} instead. */
  readonly late: number;
  /** The longest delay. The protocol is tested with up to 4,000 ms. */
  readonly lateMs: number;
}

/** A quiet local network: 0.2 to 2 ms, nothing lost. */
export const healthyLink: LinkQuality = { loss: 0, duplicate: 0, delayLowMs: 0.2, delayHighMs: 2, late: 0, lateMs: 0 };

export interface Envelope<M> {
  readonly from: number;
  readonly to: number;
  readonly message: M;
  readonly isDatagram: boolean;
}

export interface NetworkCounts {
  sent: number;
  delivered: number;
  lost: number;
  doubled: number;
}

export class Network<M> {
  readonly counts: NetworkCounts = { sent: 0, delivered: 0, lost: 0, doubled: 0 };
  quality: LinkQuality = healthyLink;
  #cuts: Uint8Array;
  #streamCuts: Uint8Array;
  #blocks: Readonly<Record<"tcp" | "udp", Uint8Array>>;
  #delayOut: Float64Array;
  #delayIn: Float64Array;
  #queue: EventQueue;
  #random: Prng;
  #size: number;
  #arrive: (envelope: Envelope<M>) => void;

  constructor(queue: EventQueue, random: Prng, size: number, deliver: (envelope: Envelope<M>) => void) {
    this.#queue = queue;
    this.#random = random;
    this.#size = size;
    this.#cuts = new Uint8Array(size * size);
    this.#streamCuts = new Uint8Array(size);
    this.#blocks = { tcp: new Uint8Array(size * size), udp: new Uint8Array(size * size) };
    this.#delayOut = new Float64Array(size);
    this.#delayIn = new Float64Array(size);
    this.#arrive = (envelope) => {
      if (this.#isCut(envelope.from, envelope.to, envelope.isDatagram)) {
        this.counts.lost += 1;
        return;
      }
      this.counts.delivered += 1;
      deliver(envelope);
    };
  }

  /** @param random a separate stream keeps a new kind of message from changing the fate of all others */
  send(from: number, to: number, message: M, isDatagram = false, random = this.#random): void {
    this.counts.sent += 1;
    const { quality: weather } = this;
    if (this.#isCut(from, to, isDatagram) || (weather.loss > 0 && random.chance(weather.loss))) {
      this.counts.lost += 1;
      return;
    }
    const envelope: Envelope<M> = { from, to, message, isDatagram };
    this.#queue.after(this.#delayMs(from, to, random), this.#arrive, envelope);
    if (weather.duplicate > 0 && random.chance(weather.duplicate)) {
      this.counts.doubled += 1;
      this.#queue.after(this.#delayMs(from, to, random) * random.between(1, 3), this.#arrive, envelope);
    }
  }

  /** Returns how long a packet of a connection takes, or undefined if it is lost. */
  transitMs(from: number, to: number): number | undefined {
    const isLost = this.#isCut(from, to) || (this.quality.loss > 0 && this.#random.chance(this.quality.loss));
    return isLost ? undefined : this.#delayMs(from, to, this.#random);
  }

  reaches(from: number, to: number): boolean {
    return !this.#isCut(from, to);
  }

  /** Whether a message would arrive with certainty and without extra delay. */
  isClear(from: number, to: number, isDatagram = false): boolean {
    const { loss, late } = this.quality;
    if (this.#isCut(from, to, isDatagram) || loss > 0) return false;
    return from === to || (late === 0 && this.#delayOut[from] === 0 && this.#delayIn[to] === 0);
  }

  cut(from: number, to: number, by: 1 | -1): void {
    const at = from * this.#size + to;
    this.#cuts[at] = Math.max(0, (this.#cuts[at] ?? 0) + by);
  }

  /** Cuts or heals both directions between every member of one side and all other hosts. */
  partition(side: readonly number[], by: 1 | -1): void {
    for (const inside of side) {
      for (let outside = 0; outside < this.#size; outside++) {
        if (side.includes(outside)) continue;
        this.cut(inside, outside, by);
        this.cut(outside, inside, by);
      }
    }
  }

  /** Cuts or heals all of a host's traffic except datagrams. */
  cutStreams(host: number, by: 1 | -1): void {
    this.#streamCuts[host] = Math.max(0, (this.#streamCuts[host] ?? 0) + by);
  }

  /** Cuts or heals one protocol on one link. */
  block(protocol: "tcp" | "udp", from: number, to: number, by: 1 | -1): void {
    const at = from * this.#size + to;
    this.#blocks[protocol][at] = Math.max(0, (this.#blocks[protocol][at] ?? 0) + by);
  }

  outage(by: 1 | -1): void {
    for (let from = 0; from < this.#size; from++) {
      for (let to = 0; to < this.#size; to++) if (from !== to) this.cut(from, to, by);
    }
  }

  setDelay(host: number, outMs: number, inMs: number): void {
    this.#delayOut[host] = outMs;
    this.#delayIn[host] = inMs;
  }

  /** Removes every cut and every per-host delay. The network's quality is unchanged. */
  healAll(): void {
    this.#cuts.fill(0);
    this.#streamCuts.fill(0);
    this.#blocks.tcp.fill(0);
    this.#blocks.udp.fill(0);
    this.#delayOut.fill(0);
    this.#delayIn.fill(0);
  }

  #delayMs(from: number, to: number, random: Prng): number {
    if (from === to) return 0.05;
    const { quality: weather } = this;
    const held = (this.#delayOut[from] ?? 0) + (this.#delayIn[to] ?? 0);
    if (weather.late > 0 && random.chance(weather.late)) {
      return held + random.between(weather.delayHighMs, weather.lateMs);
    }
    return held + random.between(weather.delayLowMs, weather.delayHighMs);
  }

  #isCut(from: number, to: number, isDatagram = false): boolean {
    if (!isDatagram && from !== to && (this.#streamCuts[from] !== 0 || this.#streamCuts[to] !== 0)) return true;
    const at = from * this.#size + to;
    return (this.#cuts[at] ?? 0) > 0 || ((isDatagram ? this.#blocks.udp : this.#blocks.tcp)[at] ?? 0) > 0;
  }
}
