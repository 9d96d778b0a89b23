/**
 * The dead-man's own connection to libvirt: what state the guests are in, suspend, and let go of disks. Everything has a short deadline and
 * fails as a value, because libvirt may hang exactly when it is needed; the kill does not come through here.
 */
import type { CallOutcome, GuestId } from "@berth/claims";
import {
  type CallOptions,
  type Connection,
  type ConnectionKeeper,
  type Domain,
  keepConnected,
  LibvirtError,
} from "node-libvirt";
import type { NamedGuest } from "../fence-driver.ts";
import { type Execute, type ReleaseWay, releaseDisks, releaseWayOf, takeDisks } from "./disk-release.ts";

export interface DomainReading {
  readonly name: string;
  readonly uuid: string;
  /** `unknown`: paused for a work of libvirt's own, which ends in a resume. */
  readonly state: "running" | "paused" | "unknown";
}

export interface LibvirtPower {
  /** Whether a connection is open and answered last time. */
  readonly up: boolean;
  /** All active domains; undefined when libvirt does not answer in time. */
  activeDomains(): Promise<readonly DomainReading[] | undefined>;
  /** Done when QEMU has answered that the guest is stopped. */
  suspend(guest: NamedGuest): Promise<CallOutcome>;
  /**
   * Done when the suspended guest holds none of its disks.
   * @param program names its QEMU, which is asked once what it can do
   * @param cancel no further command is sent after it
   */
  releaseDisks(guest: NamedGuest, program: string, cancel: AbortSignal): Promise<CallOutcome>;
  reacquireDisks(guest: NamedGuest, program: string, staysPaused: boolean): Promise<CallOutcome>;
  close(): Promise<void>;
}

/** A look that takes longer counts as none. @default 150 ms: a hundred times its usual time, a third of K1 */
const lookDeadlineMs = 150;
/** A call that takes longer has failed, and its connection with it. @default 5 s: no less than K1, when the guest is killed in any case */
const callDeadlineMs = 5_000;
/** Connections for calls: each takes four at a time, and guests whose storage hangs must not hold up the others. */
const callConnections = 3;
/** Attempts to connect come this often at the latest: libvirtd may be back any moment, and a deadline near. */
const reconnectMs = 500;
/** A daemon that hangs while it is being connected to is tried anew. */
const connectDeadlineMs = 2_000;

/** Opens a connection for looks and some for calls, and keeps them open. Returns at once. */
export function openLibvirtPower(uri: string): LibvirtPower {
  const keepAlive = { intervalMs: 1_000, count: 2 };
  const options = { delayMinimumMs: 50, delayMaximumMs: reconnectMs, deadlineMs: connectDeadlineMs, keepAlive };
  const calls = Array.from({ length: callConnections }, () => ({ keeper: keepConnected(uri, options), underWay: 0 }));
  return new ManyConnections({ looks: keepConnected(uri, options), calls });
}

interface Lane {
  readonly keeper: ConnectionKeeper;
  underWay: number;
}

/** Pauses that libvirt makes for a work of its own, and ends by itself. */
const passingPauses = new Set(["migration", "save", "dump", "snapshot", "starting-up", "postcopy"]);

class ManyConnections implements LibvirtPower {
  readonly #looks: ConnectionKeeper;
  readonly #calls: readonly Lane[];
  readonly #handles = new Map<GuestId, Domain>();
  readonly #retired = new WeakSet<Connection>();
  /** How each QEMU gives up disks. */
  readonly #ways = new Map<string, Promise<ReleaseWay>>();
  /** Failed the last look. Its replacement counts as up, because the next look may come only when a lease expires. */
  #failed: Connection | undefined;

  constructor(components: { readonly looks: ConnectionKeeper; readonly calls: readonly Lane[] }) {
    this.#looks = components.looks;
    this.#calls = components.calls;
  }

  get up(): boolean {
    const looks = this.#usable(this.#looks);
    return looks !== undefined && looks !== this.#failed && this.#freeLane() !== undefined;
  }

  async activeDomains(): Promise<readonly DomainReading[] | undefined> {
    const connection = this.#usable(this.#looks);
    if (connection === undefined) return undefined;
    try {
      const stats = await connection.domains.allStats(
        { state: true },
        { active: true, noWait: true },
        { deadlineMs: lookDeadlineMs },
      );
      this.#failed = undefined;
      this.#handles.clear();
      return stats.map(({ domain, state }) => {
        this.#handles.set(domain.name, domain);
        const paused = passingPauses.has(state?.reason ?? "") ? "unknown" : "paused";
        return { name: domain.name, uuid: domain.uuid, state: state?.state === "paused" ? paused : "running" };
      });
    } catch (error) {
      this.#failed = connection;
      this.#retire(connection, error);
      return undefined;
    }
  }

  suspend(guest: NamedGuest): Promise<CallOutcome> {
    return this.#call(guest, async (connection, domain, patience) => {
      // libvirt asks QEMU nothing where it takes the guest for paused, and that is told before the last request is done. Both at once, for
      // on a starved host each answer takes its time; either may come first.
      await Promise.all([
        connection.domains.suspend(domain, patience),
        connection.monitor.execute(domain, "stop", undefined, patience),
      ]);
      return true;
    });
  }

  releaseDisks(guest: NamedGuest, program: string, cancel: AbortSignal): Promise<CallOutcome> {
    return this.#ask(guest, program, async (execute, way) => {
      const unlessCancelled: Execute = async (command, args) => {
        cancel.throwIfAborted();
        return execute(command, args);
      };
      try {
        return await releaseDisks(unlessCancelled, way);
      } catch (error) {
        if (cancel.aborted && error === cancel.reason) return false;
        throw error;
      }
    });
  }

  reacquireDisks(guest: NamedGuest, program: string, staysPaused: boolean): Promise<CallOutcome> {
    return this.#ask(guest, program, (execute, way) => takeDisks(execute, way, staysPaused));
  }

  #ask(
    guest: NamedGuest,
    program: string,
    work: (execute: Execute, way: ReleaseWay) => Promise<boolean>,
  ): Promise<CallOutcome> {
    return this.#call(guest, async ({ monitor }, domain, patience) => {
      const execute: Execute = (command, args) => monitor.execute(domain, command, args, patience);
      const way = this.#ways.get(program) ?? releaseWayOf(execute);
      this.#ways.set(program, way);
      way.catch(() => this.#ways.delete(program));
      return await work(execute, await way);
    });
  }

  async #call(
    { guest, uuid }: NamedGuest,
    work: (connection: Connection, domain: Domain, patience: CallOptions) => Promise<boolean>,
  ): Promise<CallOutcome> {
    const lane = this.#freeLane();
    const connection = lane === undefined ? undefined : this.#usable(lane.keeper);
    if (lane === undefined || connection === undefined) return "failed";
    const patience = { signal: AbortSignal.timeout(callDeadlineMs) };
    lane.underWay += 1;
    try {
      // libvirt's drivers find a domain by its UUID, so a handle can be made where the UUID is known: one call, not two.
      const byUuid = uuid === "" ? undefined : { name: guest, uuid, id: -1 };
      const domain = byUuid ?? this.#handles.get(guest) ?? (await connection.domains.lookupByName(guest, patience));
      return (await work(connection, domain, patience)) ? "done" : "failed";
    } catch (error) {
      this.#handles.delete(guest);
      this.#retire(connection, error);
      // Only QEMU's driver has monitors; guests of the others have no disks that it could lock.
      return error instanceof LibvirtError && error.code === "VIR_ERR_NO_SUPPORT" ? "done" : "failed";
    } finally {
      lane.underWay -= 1;
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#looks, ...this.#calls.map(({ keeper }) => keeper)].map((keeper) => keeper.close()));
  }

  #freeLane(): Lane | undefined {
    const usable = this.#calls.filter(({ keeper }) => this.#usable(keeper) !== undefined);
    return usable.toSorted((a, b) => a.underWay - b.underWay)[0];
  }

  #usable(keeper: ConnectionKeeper): Connection | undefined {
    const { current } = keeper;
    return current === undefined || this.#retired.has(current) ? undefined : current;
  }

  /**
   * A call that hangs keeps one of the few places of its connection at the daemon, also when we no longer wait for it. A
   * hung guest must not stand in the way of the others, so such a connection is given up for a fresh one. Its farewell is
   * not waited for: a daemon that hangs does not answer that either.
   */
  #retire(connection: Connection, error: unknown): void {
    if (!(error instanceof LibvirtError)) throw error;
    if (error.code !== "DEADLINE" && error.code !== "ABORTED") return;
    this.#retired.add(connection);
    void connection.close();
  }
}
