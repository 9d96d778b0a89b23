import { type Connection, connect } from "node-libvirt";
import { isDaemonError } from "./libvirt-failure.ts";

/**
 * A blocked QEMU holds one of libvirtd's workers for each query. With five, libvirtd would stop reading from the
 * connection, and then drop it for a missing keepalive.
 */
const concurrency = 4;

/** Counts the disk requests that guests have completed, over a connection of its own. */
export class RequestCounter {
  readonly #uri: string;
  #connection: Promise<Connection> | undefined;

  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(uri: string) {
    this.#uri = uri;
  }

  /** Never rejects, but waits for as long as QEMU is blocked. An empty target stands for all disks. */
  async completed(
    guest: { readonly name: string; readonly uuid: string },
    targets: readonly string[],
  ): Promise<number | undefined> {
    if (this.#running < concurrency) this.#running += 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      this.#connection ??= connect(this.#uri, { deadlineMs: 24 * 3_600_000 });
      const { domains } = await this.#connection;
      let sum = 0;
      for (const target of targets) {
        const { reads, writes } = await domains.blockStats({ name: guest.name, uuid: guest.uuid, id: -1 }, target);
        sum += reads + writes;
      }
      return sum;
    } catch (error) {
      if (!isDaemonError(error)) this.#disconnect();
      return undefined;
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running -= 1;
      else next();
    }
  }

  /** Queries that are still waiting never end. */
  close(): void {
    this.#waiting.length = 0;
    this.#disconnect();
  }

  #disconnect(): void {
    void this.#connection?.then((connection) => connection.close()).catch(() => {});
    this.#connection = undefined;
  }
}
