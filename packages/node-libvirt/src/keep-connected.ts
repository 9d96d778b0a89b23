/**
 * Guests survive restarts of libvirtd, so a program that watches them must reconnect. Calls are never retried: the
 * caller must handle a call that was in flight.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Connection, type ConnectOptions, connect, targetOf } from "./connection.ts";
import { clientError, LibvirtError } from "./errors.ts";
import { onTimeoutOrAbort, type Patience } from "./wait-limits.ts";

export interface KeepConnectedOptions extends Omit<ConnectOptions, "signal"> {
  /** Called for each new connection before waiting callers receive it. Use it to resubscribe to events. */
  readonly onConnected?: (connection: Connection) => void;
  /** Called when a connection ended or could not be opened, with the time until the next attempt. */
  readonly onLost?: (error: LibvirtError, retryInMs: number) => void;
  /** Delay after the first failure. @default 100, since libvirtd restarts in about half a second */
  readonly delayMinimumMs?: number;
  /** Limit of the doubling delay. @default 10_000, which causes no load and reconnects within 10 s */
  readonly delayMaximumMs?: number;
  /** Jitter from 0 to 1, which shortens each delay by up to half so that clients do not reconnect together. */
  readonly random?: () => number;
}

export interface ConnectionKeeper {
  readonly current: Connection | undefined;
  /** Waits while there is no open connection. @throws LibvirtError `ABORTED`, `DEADLINE`, `CONNECTION_CLOSED` */
  connection(waitOptions?: Patience): Promise<Connection>;
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

const delayMinimumDefaultMs = 100;
const delayMaximumDefaultMs = 10_000;
/** Caps the backoff exponent to prevent overflow. The delay has reached its maximum long before. */
const doublingsMaximum = 32;

/** Connects at once, and again after each loss until closed. @throws LibvirtError `INVALID_URI`, synchronously */
export function keepConnected(uri: string, options: KeepConnectedOptions = {}): ConnectionKeeper {
  targetOf(uri, options);
  const reconnector = new Reconnector(uri, options);
  reconnector.start();
  return reconnector;
}

interface Waiter {
  resolve(connection: Connection): void;
  reject(error: LibvirtError): void;
}

class Reconnector implements ConnectionKeeper {
  readonly #uri: string;
  readonly #options: KeepConnectedOptions;
  readonly #stopping = new AbortController();
  readonly #waiters = new Set<Waiter>();
  #current: Connection | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(uri: string, options: KeepConnectedOptions) {
    this.#uri = uri;
    this.#options = options;
  }

  get current(): Connection | undefined {
    return this.#current;
  }

  start(): void {
    this.#running = this.#run();
  }

  connection(waitOptions: Patience = {}): Promise<Connection> {
    const { signal } = waitOptions;
    return new Promise((resolve, reject) => {
      if (this.#current !== undefined) return resolve(this.#current);
      if (this.#stopping.signal.aborted) throw closedError();
      const cancellationError = (code: "ABORTED" | "DEADLINE") =>
        clientError(code, `there is no connection to ${this.#uri} yet`, { cause: signal?.reason });
      if (signal?.aborted) throw cancellationError("ABORTED");
      const disarm = onTimeoutOrAbort(waitOptions, (code) => waiter.reject(cancellationError(code)));
      const finish = () => {
        disarm();
        this.#waiters.delete(waiter);
      };
      const waiter: Waiter = {
        resolve: (connection) => {
          finish();
          resolve(connection);
        },
        reject: (error) => {
          finish();
          reject(error);
        },
      };
      this.#waiters.add(waiter);
    });
  }

  async close(): Promise<void> {
    this.#stopping.abort();
    await this.#current?.close();
    await this.#running;
    for (const waiter of this.#waiters) waiter.reject(closedError());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(): Promise<void> {
    const { delayMaximumMs = delayMaximumDefaultMs, onLost } = this.#options;
    let failures = 0;
    while (!this.#stopping.signal.aborted) {
      const { error, livedMs } = await this.#connectOnce();
      if (this.#stopping.signal.aborted) return;
      // A short-lived connection counts as a failure, so that a crash-looping daemon also causes backoff.
      failures = livedMs > delayMaximumMs ? 1 : failures + 1;
      const retryInMs = this.#delay(failures);
      onLost?.(error, retryInMs);
      await sleep(retryInMs, undefined, { signal: this.#stopping.signal }).catch(() => {});
    }
  }

  async #connectOnce(): Promise<{ error: LibvirtError; livedMs: number }> {
    let connection: Connection;
    try {
      connection = await connect(this.#uri, { ...this.#options, signal: this.#stopping.signal });
    } catch (error) {
      if (error instanceof LibvirtError) return { error, livedMs: 0 };
      throw error;
    }
    const since = performance.now();
    this.#current = connection;
    this.#options.onConnected?.(connection);
    for (const waiter of this.#waiters) waiter.resolve(connection);
    if (this.#stopping.signal.aborted) await connection.close();
    const error = await connection.closed;
    this.#current = undefined;
    return { error: error ?? closedError(), livedMs: performance.now() - since };
  }

  #delay(failures: number): number {
    const {
      delayMinimumMs = delayMinimumDefaultMs,
      delayMaximumMs = delayMaximumDefaultMs,
      random = Math.random,
    } = this.#options;
    const backoffMs = Math.min(delayMaximumMs, delayMinimumMs * 2 ** Math.min(failures - 1, doublingsMaximum));
    return Math.round(backoffMs * (0.5 + random() / 2));
  }
}

function closedError(): LibvirtError {
  return clientError("CONNECTION_CLOSED", "the connection was closed by this side");
}
