/**
 * Routes calls to the network, storage or secret driver. With modular daemons, each driver is a separate process, to
 * which `virtqemud` opens one connection per client and never reopens it. After that process restarts, all such calls
 * of the client fail, so they are moved to a new channel. The primary channel stays open for domain events, starts and
 * migrations.
 */
import type { CallOptions } from "./call-options.ts";
import type { Channel } from "./channel.ts";
import { LibvirtError } from "./errors.ts";
import type { Caller, Procedure } from "./procedure.ts";

export interface SecondaryDriverInit {
  readonly open: (options?: CallOptions) => Promise<Channel>;
  /** Awaited before a new channel is used for calls. */
  readonly onReopened?: (channel: Channel) => Promise<void>;
}

export class SecondaryDriver implements Caller {
  readonly #primary: Channel;
  readonly #init: SecondaryDriverInit;
  readonly #calls = new WeakMap<Channel, number>();
  #current: Channel;
  #reopening: Promise<void> | undefined;

  constructor(primary: Channel, init: SecondaryDriverInit) {
    this.#primary = primary;
    this.#current = primary;
    this.#init = init;
  }

  call<Args extends readonly unknown[], Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<Result> {
    return this.use((channel) => channel.call(procedure, args, options), options);
  }

  /** Runs `work`, and retries it once on a new channel if the call did not reach the driver. */
  async use<Result>(work: (channel: Channel) => Promise<Result>, options?: CallOptions): Promise<Result> {
    const channel = this.#current;
    try {
      return await this.#on(channel, work);
    } catch (error) {
      if (this.#primary.ended || !missedDriver(error, channel)) throw error;
    }
    if (this.#current === channel) {
      this.#reopening ??= this.#reopen(options).finally(() => {
        this.#reopening = undefined;
      });
      await this.#reopening;
    }
    return this.#on(this.#current, work);
  }

  async #on<Result>(channel: Channel, work: (channel: Channel) => Promise<Result>): Promise<Result> {
    this.#calls.set(channel, (this.#calls.get(channel) ?? 0) + 1);
    try {
      return await work(channel);
    } finally {
      this.#calls.set(channel, (this.#calls.get(channel) ?? 1) - 1);
      this.#closeIfUnused(channel);
    }
  }

  async #reopen(options: CallOptions | undefined): Promise<void> {
    const channel = await this.#init.open(options);
    void this.#primary.closed.then(() => channel.close());
    try {
      await this.#init.onReopened?.(channel);
    } catch (error) {
      channel.close();
      throw error;
    }
    const old = this.#current;
    this.#current = channel;
    this.#closeIfUnused(old);
  }

  #closeIfUnused(channel: Channel): void {
    if (channel !== this.#primary && channel !== this.#current && !this.#calls.get(channel)) channel.close();
  }
}

/** libvirt's `VIR_FROM_RPC`. */
const fromRpc = 7;

/** libvirt's message "client socket is closed" is localized, so the numeric codes are compared. */
function missedDriver(error: unknown, channel: Channel): boolean {
  if (!(error instanceof LibvirtError)) return false;
  if (error.libvirt === undefined) return channel.ended && !error.sent;
  return error.code === "VIR_ERR_INTERNAL_ERROR" && error.libvirt.domain === fromRpc;
}
