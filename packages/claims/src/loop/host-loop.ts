/**
 * Executes a host machine's output in the order of `ready.ts`. The agent supplies real ports, the simulator virtual ones.
 *
 * An event goes in with one reading of the clocks. Its output waits until its own records and all earlier ones are durable; then
 * the dead-man's file is replaced, messages are sent and actions begin. What concerns the lease waits only for the records that it
 * depends on.
 */
import type { HostEvent } from "../events.ts";
import type { Host } from "../host.ts";
import type { ExtenderCommand, ExtenderReport } from "../lease-extender/types.ts";
import type { Action, DeadManFeed, LogEvent, Ready, Send } from "../ready.ts";
import type { DurableRecord } from "../records.ts";
import type { Deadline, Now } from "../time.ts";

/** No port blocks: each answers through a callback or a later event. */
export interface LoopPorts {
  now(): Now;
  /** Hand in a `wake` when boot time shows this moment; replaces the previous request. */
  wakeAt(bootMs: number, now: Now): void;
  /** Calls `done` once all records are durable. Several calls may be pending; they complete in order. */
  persist(records: readonly DurableRecord[], done: () => void): void;
  /** Called in order, before anything of that batch is sent. */
  stored(records: readonly DurableRecord[]): void;
  feed(feed: DeadManFeed): void;
  send(send: Send): void;
  /** Begins an action; its end comes back as an event, in a later turn. */
  act(act: Action): void;
  note(note: LogEvent): void;
  /** The lease keeper must find it in any `takeOrders` that begins after this call. */
  order(order: ExtenderCommand): void;
  /** Every report that the lease keeper has made until this call. */
  takeReports(): readonly ExtenderReport[];
  /** The loop has ended: a clock, the machine or a port threw. */
  failed(error: unknown): void;
}

/** An agent that has executed nothing for this long is stuck. It gives up its lease, so that working hosts take over its guests. */
export const stuckMs = 60_000;

/** Whose leases must wait until a record of this kind is durable: everyone's, those of the host that it names, or nobody's. */
const dependents: Readonly<Record<DurableRecord["kind"], "all" | "host" | "none">> = {
  ...{ identity: "all", config: "all", "voter-disk": "all", "voter-active": "all", "voter-host": "host" },
  ...{ owned: "none", released: "none", adopting: "none", promised: "none", draining: "none", holds: "none" },
  ...{
    cordon: "none",
    stops: "none",
    "voter-register": "none",
    "voter-holds": "none",
    "voter-next": "none",
    "voter-sealed": "none",
    "voter-page": "none",
    "voter-quarantine-served": "none",
  },
} as const;

const everyone = "*";

interface Batch {
  ready: Ready;
  written: boolean;
  readonly takenMs: number;
  readonly blocks: readonly string[];
  readonly number: number;
}

/** One run of a host's machine. */
export class HostLoop {
  readonly #machine: Pick<Host, "step" | "takeReady">;
  readonly #ports: LoopPorts;
  readonly #batches: Batch[] = [];
  /** By host, or for everyone: the last waiting batch that their leases depend on. */
  readonly #blockedUpTo = new Map<string, number>();
  #taken = 0;
  #fed: DeadManFeed | undefined;
  /** A deadline that overtook the batches up to this number, and replaces theirs. */
  #overtaken: { readonly upTo: number; readonly deadline: Deadline } | undefined;
  #executing = false;
  #ended = false;

  constructor(components: { readonly machine: Pick<Host, "step" | "takeReady">; readonly ports: LoopPorts }) {
    this.#machine = components.machine;
    this.#ports = components.ports;
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** Events after the end are ignored. */
  handle(event: HostEvent): void {
    if (this.#ended) return;
    this.#orFail(() => {
      // The clock first: then no lease looks expired that the keeper has extended (protocol, step 17).
      const now = this.#ports.now();
      const reports = this.#ports.takeReports();
      if (reports.length > 0) this.#step({ kind: "leases-extended", reports }, now);
      this.#step(event, now);
    });
  }

  /** Stops between two batches, as a crash would. */
  end(): void {
    this.#ended = true;
    this.#batches.length = 0;
  }

  /** Ends the loop after a failed write: what reached the disk is unknown. */
  fail(error: unknown): void {
    if (this.#ended) return;
    this.end();
    this.#ports.failed(error);
  }

  #step(event: HostEvent, now: Now): void {
    if (this.#ended) return;
    this.#machine.step(event, now);
    const ready = this.#machine.takeReady();
    if (ready.nextWakeMs !== undefined) this.#ports.wakeAt(ready.nextWakeMs, now);
    for (const note of ready.notes) this.#ports.note(note);
    const { persist, feed, send, act, keeper } = ready;
    if (persist.length + send.length + act.length === 0 && feed === undefined && keeper === undefined) return;
    const blocks = persist.flatMap(blockedBy);
    const batch: Batch = { ready, written: persist.length === 0, takenMs: now.bootMs, blocks, number: ++this.#taken };
    if (persist.length > 0) this.#revokeGrants(persist);
    for (const host of blocks) this.#blockedUpTo.set(host, batch.number);
    this.#batches.push(batch);
    if (this.#batches.length > 1 || !batch.written) this.#letLeasesPass(batch);
    if (!batch.written)
      this.#ports.persist(persist, () => {
        batch.written = true;
        this.#orFail(() => this.#executeWritten());
      });
    this.#executeWritten();
  }

  /** A fence, a seal or a new configuration ends the keeper's right to extend at once, also for grants that still wait here. */
  #revokeGrants(records: readonly DurableRecord[]): void {
    const isAll = records.some(({ kind }) => kind === "voter-sealed" || kind === "voter-active" || kind === "config");
    const hosts = isAll
      ? [undefined]
      : records.flatMap((record) => (record.kind === "voter-host" ? [record.host] : []));
    for (const host of hosts) {
      this.#ports.order(host === undefined ? { kind: "revoke" } : { kind: "revoke", host });
      const stands = (order: ExtenderCommand) =>
        order.kind !== "grant" || (host !== undefined && order.grant.host !== host);
      for (const batch of this.#batches)
        if (batch.ready.keeper !== undefined)
          batch.ready = { ...batch.ready, keeper: batch.ready.keeper.filter(stands) };
    }
  }

  #letLeasesPass(batch: Batch): void {
    const oldestMs = this.#batches[0]?.takenMs ?? batch.takenMs;
    const blocked = this.#blockedUpTo;
    if (blocked.has(everyone) || batch.takenMs - oldestMs > stuckMs) return;
    const { send, feed, keeper = [] } = batch.ready;
    const sendPasses = ({ to, message: { kind } }: Send) =>
      kind === "renew" || (kind === "renew-reply" && !blocked.has(to));
    const orderPasses = (order: ExtenderCommand) => order.kind !== "grant" || !blocked.has(order.grant.host);
    batch.ready = {
      ...batch.ready,
      send: send.filter((each) => !sendPasses(each)),
      keeper: keeper.filter((each) => !orderPasses(each)),
    };
    if (feed !== undefined && this.#fed !== undefined) {
      const { deadline } = feed;
      this.#overtaken = { upTo: batch.number, deadline };
      if (deadline.bootMs !== this.#fed.deadline.bootMs) this.#feed({ ...this.#fed, deadline });
    }
    this.#order(keeper.filter(orderPasses), oldestMs);
    for (const each of send) if (sendPasses(each)) this.#ports.send(each);
  }

  #executeWritten(): void {
    if (this.#executing) return;
    this.#executing = true;
    while (!this.#ended && this.#batches[0]?.written === true) this.#execute(this.#batches.shift() as Batch);
    this.#executing = false;
  }

  #execute({ ready, number, takenMs, blocks }: Batch): void {
    const { persist, feed, send, act, keeper = [] } = ready;
    for (const host of blocks) if (this.#blockedUpTo.get(host) === number) this.#blockedUpTo.delete(host);
    if (persist.length > 0) this.#ports.stored(persist);
    const overtaken = this.#overtaken;
    if (feed !== undefined)
      this.#feed(overtaken && number <= overtaken.upTo ? { ...feed, deadline: overtaken.deadline } : feed);
    this.#order(keeper, takenMs);
    for (const each of send) this.#ports.send(each);
    for (const each of act) this.#ports.act(each);
  }

  #feed(feed: DeadManFeed): void {
    this.#fed = feed;
    this.#ports.feed(feed);
  }

  #order(orders: readonly ExtenderCommand[], workingMs: number): void {
    for (const order of orders)
      this.#ports.order(order.kind === "own" ? { ...order, giveUpMs: workingMs + stuckMs } : order);
  }

  #orFail(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.fail(error);
    }
  }
}

function blockedBy(record: DurableRecord): readonly string[] {
  if (dependents[record.kind] === "none") return [];
  return [dependents[record.kind] === "host" && "host" in record ? record.host : everyone];
}
