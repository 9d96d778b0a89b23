/**
 * Keeps events off the channels that carry calls. libvirtd 9 can crash while it frees the callbacks of a client that has
 * disconnected during a call, and a process that is killed cannot wait for its replies.
 */
import type { Channel } from "./channel.ts";

export class EventChannels {
  readonly #open: () => Promise<Channel>;
  readonly #opening = new WeakMap<Channel, Promise<Channel>>();
  readonly #channels = new Set<Channel>();

  constructor(open: () => Promise<Channel>) {
    this.#open = open;
  }

  get all(): readonly Channel[] {
    return [...this.#channels];
  }

  /** Returns the channel for the events of `calls`. Both end together, so that no event is lost unnoticed. */
  of(calls: Channel): Promise<Channel> {
    if (calls.ended) return Promise.resolve(calls);
    const opening = this.#opening.get(calls) ?? this.#openFor(calls);
    this.#opening.set(calls, opening);
    return opening;
  }

  async #openFor(calls: Channel): Promise<Channel> {
    const events = await this.#open().catch((error: unknown) => {
      this.#opening.delete(calls);
      throw error;
    });
    this.#channels.add(events);
    void calls.closed.then(() => events.close());
    void events.closed.then((error) => {
      this.#channels.delete(events);
      if (error !== undefined) calls.close(error);
    });
    return events;
  }
}
