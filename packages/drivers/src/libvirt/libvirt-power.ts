/**
 * The dead-man's own access to libvirt, to read states, suspend guests and release disks. Every call has a short
 * deadline and returns failure as a value, because libvirt may hang exactly when it is needed. Kills do not use
 * libvirt.
 */

import type { CallOutcome, GuestId } from "@berth/claims";
import { settledWithin } from "@berth/runtime/process/settled-within";
import {
  type CallOptions,
  type Connection,
  type ConnectionKeeper,
  type Domain,
  keepConnected,
  LibvirtError,
} from "node-libvirt";
import type { NamedGuest } from "../fence-driver.ts";
import { type Execute, type ReleaseMethod, reacquireDisks, releaseDisks, releaseMethodOf } from "./disk-release.ts";

export interface DomainReading {
  readonly name: string;
  readonly uuid: string;
  /** `unknown` means that libvirt paused the guest for one of its own jobs, and will resume it. */
  readonly state: "running" | "paused" | "unknown";
}

export interface LibvirtPower {
  /** Whether the connections are open and the last poll succeeded. */
  readonly up: boolean;
  /** Returns all active domains, or undefined if libvirt does not respond in time. */
  activeDomains(): Promise<readonly DomainReading[] | undefined>;
  /** Returns "done" when QEMU has confirmed that the guest is stopped. */
  suspend(guest: NamedGuest): Promise<CallOutcome>;
  /**
   * Returns "done" when the suspended guest holds none of its disks.
   * @param program identifies the guest's QEMU binary, whose capabilities are queried once
   * @param cancel once aborted, no further command is sent
   */
  releaseDisks(guest: NamedGuest, program: string, cancel: AbortSignal): Promise<CallOutcome>;
  reacquireDisks(guest: NamedGuest, program: string, staysPaused: boolean): Promise<CallOutcome>;
  close(): Promise<void>;
}

/** Timeout of a poll: a hundred times its usual duration, and a third of K1. */
const pollDeadlineMs = 150;
/** A call's connection is replaced after this time. It is at least K1, when the guest is killed in any case. */
const callDeadlineMs = 5_000;
/** Each connection handles four calls at a time, and guests whose storage hangs must not block the others. */
const callConnections = 3;
/** The maximum delay is short, because libvirtd may return at any time and a deadline may be near. */
const reconnectMs = 500;
/** Timeout of a connection attempt, so that a hung daemon is retried. */
const connectDeadlineMs = 2_000;

export function openLibvirtPower(uri: string): LibvirtPower {
  const keepAlive = { intervalMs: 1_000, count: 2 };
  const options = { delayMinimumMs: 50, delayMaximumMs: reconnectMs, deadlineMs: connectDeadlineMs, keepAlive };
  const calls = Array.from({ length: callConnections }, () => ({ keeper: keepConnected(uri, options), inFlight: 0 }));
  return new PooledLibvirtPower({ polls: keepConnected(uri, options), calls });
}

interface PooledConnection {
  readonly keeper: ConnectionKeeper;
  inFlight: number;
}

/** Reasons for pauses that libvirt makes for its own jobs, and ends by itself. */
const temporaryPauses = new Set(["migration", "save", "dump", "snapshot", "starting-up", "postcopy"]);

class PooledLibvirtPower implements LibvirtPower {
  readonly #polls: ConnectionKeeper;
  readonly #calls: readonly PooledConnection[];
  readonly #handles = new Map<GuestId, Domain>();
  readonly #retired = new WeakSet<Connection>();
  readonly #releaseMethods = new Map<string, Promise<ReleaseMethod>>();
  /** The last poll failed here. A new connection counts as up, since no poll may come until a lease expires. */
  #failed: Connection | undefined;
  #isPolling = false;

  constructor(deps: { readonly polls: ConnectionKeeper; readonly calls: readonly PooledConnection[] }) {
    this.#polls = deps.polls;
    this.#calls = deps.calls;
  }

  get up(): boolean {
    const polls = this.#usable(this.#polls);
    return polls !== undefined && polls !== this.#failed && this.#leastBusy() !== undefined;
  }

  /**
   * A poll waits for the lock of every starting domain, and keeps one of libvirtd's workers even if it is abandoned. No
   * other poll is sent meanwhile, so that workers remain for suspends.
   */
  async activeDomains(): Promise<readonly DomainReading[] | undefined> {
    const connection = this.#usable(this.#polls);
    if (connection === undefined || this.#isPolling) return undefined;
    this.#isPolling = true;
    const poll = this.#poll(connection).finally(() => {
      this.#isPolling = false;
    });
    await settledWithin(pollDeadlineMs, poll);
    if (!this.#isPolling) return poll;
    this.#failed = connection;
    return undefined;
  }

  async #poll(connection: Connection): Promise<readonly DomainReading[] | undefined> {
    try {
      const stats = await connection.domains.allStats(
        { state: true },
        { active: true, noWait: true },
        { deadlineMs: callDeadlineMs },
      );
      this.#failed = undefined;
      this.#handles.clear();
      return stats.map(({ domain, state }) => {
        this.#handles.set(domain.name, domain);
        const paused = temporaryPauses.has(state?.reason ?? "") ? "unknown" : "paused";
        return { name: domain.name, uuid: domain.uuid, state: state?.state === "paused" ? paused : "running" };
      });
    } catch (error) {
      this.#failed = connection;
      this.#retire(connection, error);
      return undefined;
    }
  }

  suspend(guest: NamedGuest): Promise<CallOutcome> {
    return this.#call(guest, async (connection, domain, callOptions) => {
      // libvirt sends nothing to QEMU if it considers the guest paused, which it does before the last I/O request has
      // completed, so `stop` is sent directly as well. The calls run concurrently because responses are slow on an
      // overloaded host; their order does not matter.
      await Promise.all([
        connection.domains.suspend(domain, callOptions),
        connection.monitor.execute(domain, "stop", undefined, callOptions),
      ]);
      return true;
    });
  }

  releaseDisks(guest: NamedGuest, program: string, cancel: AbortSignal): Promise<CallOutcome> {
    return this.#withMonitor(guest, program, async (execute, method) => {
      const unlessCanceled: Execute = async (command, args) => {
        cancel.throwIfAborted();
        return execute(command, args);
      };
      try {
        return await releaseDisks(unlessCanceled, method);
      } catch (error) {
        if (cancel.aborted && error === cancel.reason) return false;
        throw error;
      }
    });
  }

  reacquireDisks(guest: NamedGuest, program: string, staysPaused: boolean): Promise<CallOutcome> {
    return this.#withMonitor(guest, program, (execute, method) => reacquireDisks(execute, method, staysPaused));
  }

  #withMonitor(
    guest: NamedGuest,
    program: string,
    work: (execute: Execute, method: ReleaseMethod) => Promise<boolean>,
  ): Promise<CallOutcome> {
    return this.#call(guest, async ({ monitor }, domain, callOptions) => {
      const execute: Execute = (command, args) => monitor.execute(domain, command, args, callOptions);
      const method = this.#releaseMethods.get(program) ?? releaseMethodOf(execute);
      this.#releaseMethods.set(program, method);
      method.catch(() => this.#releaseMethods.delete(program));
      return await work(execute, await method);
    });
  }

  async #call(
    { guest, uuid }: NamedGuest,
    work: (connection: Connection, domain: Domain, callOptions: CallOptions) => Promise<boolean>,
  ): Promise<CallOutcome> {
    const pooled = this.#leastBusy();
    const connection = pooled === undefined ? undefined : this.#usable(pooled.keeper);
    if (pooled === undefined || connection === undefined) return "failed";
    const callOptions = { signal: AbortSignal.timeout(callDeadlineMs) };
    pooled.inFlight += 1;
    try {
      // libvirt's drivers find a domain by UUID, so a handle built from a known UUID saves the lookup call.
      const byUuid = uuid === "" ? undefined : { name: guest, uuid, id: -1 };
      const domain = byUuid ?? this.#handles.get(guest) ?? (await connection.domains.lookupByName(guest, callOptions));
      return (await work(connection, domain, callOptions)) ? "done" : "failed";
    } catch (error) {
      this.#handles.delete(guest);
      this.#retire(connection, error);
      // Only the QEMU driver has a monitor. Guests of other drivers hold no disk locks.
      return error instanceof LibvirtError && error.code === "VIR_ERR_NO_SUPPORT" ? "done" : "failed";
    } finally {
      pooled.inFlight -= 1;
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#polls, ...this.#calls.map(({ keeper }) => keeper)].map((keeper) => keeper.close()));
  }

  #leastBusy(): PooledConnection | undefined {
    const usable = this.#calls.filter(({ keeper }) => this.#usable(keeper) !== undefined);
    return usable.toSorted((a, b) => a.inFlight - b.inFlight)[0];
  }

  #usable(keeper: ConnectionKeeper): Connection | undefined {
    const { current } = keeper;
    return current === undefined || this.#retired.has(current) ? undefined : current;
  }

  /**
   * Replaces a connection after a timeout. A hung call occupies one of the connection's few slots at the daemon even
   * after it is abandoned, and a hung guest must not block the others. The close is not awaited, because a hung daemon
   * would not respond to it either.
   */
  #retire(connection: Connection, error: unknown): void {
    if (!(error instanceof LibvirtError)) throw error;
    if (error.code !== "DEADLINE" && error.code !== "ABORTED") return;
    this.#retired.add(connection);
    void connection.close();
  }
}
