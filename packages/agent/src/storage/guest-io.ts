import { type GuestId, IoHistory } from "@berth/claims";
import { guestProcess } from "@berth/drivers/libvirt/guest-process";
import type { RequestCounter } from "@berth/drivers/libvirt/request-counter";
import { type ClientConnection, listClientConnections, type StorageHost, unansweredMs } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";

interface Dependencies extends Pick<HostContext, "clock" | "domains"> {
  readonly storageHost: StorageHost;
}

/** A running guest's use of a store whose probe fails. */
export interface StoreUse {
  readonly guest: GuestId;
  readonly store: string;
  readonly targets: readonly string[];
  readonly isDataPort: ((port: number) => boolean) | undefined;
}

interface Watch {
  readonly history: IoHistory;
  completed?: number | undefined;
  isCounting: boolean;
}

/** Samples the guests' own I/O while the probe of their store fails, and costs nothing otherwise. */
export class GuestIo {
  readonly #deps: Dependencies;
  readonly #periodMs: number;
  readonly #counters = new Map<string, Promise<RequestCounter>>();
  #watches = new Map<string, Watch>();
  #dueMs = 0;

  constructor(dependencies: Dependencies, probePeriodMs: number) {
    this.#deps = dependencies;
    this.#periodMs = probePeriodMs;
  }

  stalledMs(guest: GuestId, store: string): number | undefined {
    return this.#watches.get(keyOf({ guest, store }))?.history.stalledMs;
  }

  /** Forgets the uses that are no longer listed. Never rejects. */
  async sample(uses: readonly StoreUse[]): Promise<void> {
    const { clock, storageHost } = this.#deps;
    const watchOf = (use: StoreUse) =>
      this.#watches.get(keyOf(use)) ?? { history: new IoHistory(this.#periodMs), isCounting: false };
    this.#watches = new Map(uses.map((use) => [keyOf(use), watchOf(use)]));
    if (uses.length === 0) return this.close();
    if (clock.now().bootMs < this.#dueMs) return;
    this.#dueMs = clock.now().bootMs + this.#periodMs / 6;
    const connections = uses.some(({ isDataPort }) => isDataPort)
      ? await listClientConnections(storageHost.run).catch(() => undefined)
      : undefined;
    for (const use of uses) {
      const watch = this.#watches.get(keyOf(use));
      watch?.history.add(
        { completed: watch.completed, isUnanswered: this.#isUnanswered(use, connections) },
        clock.now().bootMs,
      );
      if (watch?.isCounting === false) void this.#count(use, watch);
    }
  }

  close(): void {
    for (const counter of this.#counters.values()) void counter.then((each) => each.close());
    this.#counters.clear();
  }

  /** Connections that cannot be inspected prove no stall. */
  #isUnanswered({ guest, isDataPort }: StoreUse, connections: readonly ClientConnection[] | undefined): boolean {
    if (isDataPort === undefined) return true;
    const process = guestProcess({ guest, uuid: this.#deps.domains.byName.get(guest)?.uuid ?? "" });
    return (
      process !== undefined &&
      connections !== undefined &&
      unansweredMs(process.pid, isDataPort, connections) >= this.#periodMs / 2
    );
  }

  async #count({ guest, targets }: StoreUse, watch: Watch): Promise<void> {
    const [domain, uri] = [this.#deps.domains.byName.get(guest), this.#deps.domains.uris.get(guest)];
    if (domain === undefined || uri === undefined) return;
    const counter =
      this.#counters.get(uri) ??
      import("@berth/drivers/libvirt/request-counter").then(({ RequestCounter }) => new RequestCounter(uri));
    this.#counters.set(uri, counter);
    watch.isCounting = true;
    watch.completed = await (await counter).completed(domain, targets);
    watch.isCounting = false;
  }
}

function keyOf({ guest, store }: Pick<StoreUse, "guest" | "store">): string {
  return JSON.stringify([guest, store]);
}
