/** An event can arrive before the reply that assigns its callback ID, so it is buffered until that reply. */
import type { Channel } from "./channel.ts";
import { type Codec, decodeWhole, int32, nothing } from "./codec.ts";
import { type Procedure, procedure } from "./procedure.ts";

/** libvirt's `VIR_DOMAIN_EVENT_ID_LIFECYCLE` and `VIR_NETWORK_EVENT_ID_LIFECYCLE`. */
export const eventLifecycle = 0;

export interface Subscription {
  /** Stops calling the listener at once. Resolves when the daemon has deregistered it, or the connection has ended. */
  unsubscribe(): Promise<void>;
}

export interface EventKind<Args extends readonly unknown[], Message extends { readonly callbackId: number }> {
  readonly register: Procedure<Args, number>;
  readonly deregister: Procedure<[callbackId: number], void>;
  /** Procedure number of the event messages. */
  readonly number: number;
  readonly message: Codec<Message>;
}

export function deregistration(name: string, number: number): Procedure<[callbackId: number], void> {
  return procedure(name, number, [int32], nothing);
}

/** Returns the channel that receives events on behalf of one that carries calls. */
export type EventRoute = (calls: Channel) => Channel | Promise<Channel>;

/** Returns a function that subscribes to one kind of event. */
export function eventSubscriber<Args extends readonly unknown[], Message extends { readonly callbackId: number }>(
  kind: EventKind<Args, Message>,
  route: EventRoute,
) {
  const hubs = new WeakMap<Channel, EventHub<Args, Message>>();
  return async (calls: Channel, args: Args, listener: (message: Message) => void): Promise<Subscription> => {
    const routed = route(calls);
    // On a shared channel, the registration must precede the calls that were made after it.
    const channel = routed instanceof Promise ? await routed : routed;
    const hub = hubs.get(channel) ?? new EventHub(channel, kind);
    hubs.set(channel, hub);
    return hub.subscribe(args, listener);
  };
}

const earlyMaximum = 1024;

class EventHub<Args extends readonly unknown[], Message extends { readonly callbackId: number }> {
  readonly #channel: Channel;
  readonly #kind: EventKind<Args, Message>;
  readonly #listeners = new Map<number, (message: Message) => void>();
  #registering = 0;
  #early: Message[] = [];

  constructor(channel: Channel, kind: EventKind<Args, Message>) {
    this.#channel = channel;
    this.#kind = kind;
    channel.onEvent(kind.number, (reader) => this.#receive(decodeWhole(kind.message, reader)));
  }

  /** Registers a listener with the daemon. @throws LibvirtError like any call */
  async subscribe(args: Args, listener: (message: Message) => void): Promise<Subscription> {
    this.#channel.hasCallbacks = true;
    this.#registering++;
    try {
      const id = await this.#channel.call(this.#kind.register, args, {}, (callbackId) =>
        this.#add(callbackId, listener),
      );
      return { unsubscribe: () => this.#unsubscribe(id) };
    } finally {
      this.#registering--;
      if (this.#registering === 0) this.#early = [];
    }
  }

  async #unsubscribe(id: number): Promise<void> {
    if (!this.#listeners.delete(id) || this.#channel.ended) return;
    await this.#channel.call(this.#kind.deregister, [id]);
  }

  #add(callbackId: number, listener: (message: Message) => void): void {
    this.#listeners.set(callbackId, listener);
    for (const message of this.#early) if (message.callbackId === callbackId) notify(listener, message);
    this.#early = this.#early.filter((message) => message.callbackId !== callbackId);
  }

  #receive(message: Message): void {
    const listener = this.#listeners.get(message.callbackId);
    if (listener !== undefined) notify(listener, message);
    else if (this.#registering > 0 && this.#early.length < earlyMaximum) this.#early.push(message);
  }
}

/** A listener's error is rethrown as an uncaught exception, so that it does not break the connection. */
function notify<Message>(listener: (message: Message) => void, message: Message): void {
  try {
    listener(message);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}
