/**
 * Executes the output of a host's state machine in the order of `ready.ts`. The agent supplies real ports, the
 * simulator virtual ones.
 *
 * Each event is handled with one reading of the clocks. Its output waits until its own records and all earlier ones are
 * durable; then the dead-man's file is replaced, messages are sent and actions begin. Lease traffic waits only for the
 * records that it depends on, and a suspend only for the guest's earlier actions.
 */
import type { HostEvent } from "../base/events.ts";
import type { ExtenderCommand, ExtenderReport } from "../base/extender-types.ts";
import type { Host } from "../base/host.ts";
import type { Action, DeadManFeed, LogEvent, Ready, Send } from "../base/ready.ts";
import type { StandbyCharter } from "../base/standby-types.ts";
import type { Deadline, Now } from "../base/time.ts";
import type { DurableRecord } from "../formats/records.ts";
import { CharterKeeper } from "./charter-keeper.ts";

/** No port blocks: each responds through a callback or a later event. */
export interface LoopPorts {
  now(): Now;
  /** Requests a `wake` event at this boot time; replaces the previous request. */
  wakeAt(bootMs: number, now: Now): void;
  /** Calls `done` once all records are durable. Several calls may be pending; they complete in order. */
  persist(records: readonly DurableRecord[], done: () => void): void;
  /** Reports that a batch's records are durable. Called in order, before any message of that batch is sent. */
  stored(records: readonly DurableRecord[]): void;
  feed(feed: DeadManFeed): void;
  send(send: Send): void;
  /** Begins an action. Its result arrives later as an event, never synchronously. */
  beginAction(act: Action): void;
  log(logEvent: LogEvent): void;
  /** The command must be visible to any `takeCommands` of the lease extender that begins after this call. */
  commandExtender(command: ExtenderCommand): void;
  /** Returns every report that the lease extender has made up to this call. */
  takeReports(): readonly ExtenderReport[];
  /** Replaces the standby's charter, or else removes it, before returning. Absent on a host without a standby. */
  readonly publishCharter?: ((charter: StandbyCharter) => void) | undefined;
  /** The loop has ended because a clock, the state machine or a port threw. */
  failed(error: unknown): void;
}

/** An agent that has executed no batch for this long is stuck. It exits, or without a standby gives up its lease. */
export const stuckMs = 60_000;

/** Whose leases wait until a record of this kind is durable: all, this host's own, those of the host it names, or none. */
const dependents: Readonly<Record<DurableRecord["kind"], "all" | "own" | "host" | "none">> = {
  identity: "own",
  config: "all",
  "voter-disk": "all",
  "voter-active": "all",
  "voter-host": "host",
  owned: "none",
  deletions: "none",
  "ended-pins": "none",
  released: "none",
  adopting: "none",
  promised: "none",
  draining: "none",
  holds: "none",
  cordon: "none",
  "last-runs": "none",
  "domain-reports": "none",
  "returned-lease": "none",
  stops: "none",
  "voter-register": "none",
  "voter-holds": "none",
  "voter-next": "none",
  "voter-sealed": "none",
  "voter-page": "none",
  "voter-quarantine-served": "none",
} as const;

/** Neither is a valid host name. */
const everyone = "*";
const itself = "";

interface Batch {
  ready: Ready;
  written: boolean;
  readonly takenMs: number;
  readonly blocks: readonly string[];
  readonly number: number;
}

export class HostLoop {
  readonly #machine: Pick<Host, "step" | "takeReady">;
  readonly #ports: LoopPorts;
  readonly #batches: Batch[] = [];
  /** By host, or for all hosts: the number of the last pending batch that their leases depend on. */
  readonly #blockedUpTo = new Map<string, number>();
  #charter: CharterKeeper | undefined;
  #taken = 0;
  #fed: DeadManFeed | undefined;
  /** A deadline that overtook the batches up to this number, and replaces theirs. */
  #overtaken: { readonly upTo: number; readonly deadline: Deadline } | undefined;
  #executing = false;
  #ended = false;

  constructor(deps: { readonly machine: Pick<Host, "step" | "takeReady">; readonly ports: LoopPorts }) {
    this.#machine = deps.machine;
    this.#ports = deps.ports;
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** Events are ignored once the loop has ended. */
  handle(event: HostEvent): void {
    if (this.#ended) return;
    this.#orFail(() => {
      const { publishCharter } = this.#ports;
      if (event.kind === "start" && publishCharter) this.#charter = new CharterKeeper(publishCharter, event);
      // Read the clock before the reports, so that no extended lease appears expired (protocol, step 17).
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

  /** Ends the loop after a failed write, because it is unknown what reached the disk. */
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
    for (const logEvent of ready.notes) this.#ports.log(logEvent);
    if (ready.standbyGuests !== undefined) this.#charter?.setGuests(ready.standbyGuests);
    const { persist, feed, send, act, keeper: extenderCommands } = ready;
    if (persist.length + send.length + act.length === 0 && feed === undefined && extenderCommands === undefined) return;
    const blocks = persist.length === 0 ? [] : persist.flatMap(blockedBy);
    const batch: Batch = { ready, written: persist.length === 0, takenMs: now.bootMs, blocks, number: ++this.#taken };
    if (persist.length > 0) this.#revokeGrants(persist);
    for (const host of blocks) this.#blockedUpTo.set(host, batch.number);
    for (const { kind, guest } of act) if (kind === "resume") this.#withdrawDestroys(guest);
    this.#batches.push(batch);
    if (this.#batches.length > 1 || !batch.written) {
      this.#letLeasesPass(batch);
      this.#letSuspendsPass(batch);
    }
    if (!batch.written)
      this.#ports.persist(persist, () => {
        batch.written = true;
        this.#orFail(() => this.#executeWritten());
      });
    this.#executeWritten();
  }

  /** A fence, a seal or a new configuration revokes the extender's grants at once, even those in pending batches. */
  #revokeGrants(records: readonly DurableRecord[]): void {
    this.#charter?.beforeWrite(records);
    const isAll = records.some(({ kind }) => kind === "voter-sealed" || kind === "voter-active" || kind === "config");
    const hosts = isAll
      ? [undefined]
      : records.flatMap((record) => (record.kind === "voter-host" ? [record.host] : []));
    for (const host of hosts) {
      this.#ports.commandExtender(host === undefined ? { kind: "revoke" } : { kind: "revoke", host });
      const isStillValid = (command: ExtenderCommand) =>
        command.kind !== "grant" || (host !== undefined && command.grant.host !== host);
      for (const batch of this.#batches)
        if (batch.ready.keeper !== undefined)
          batch.ready = { ...batch.ready, keeper: batch.ready.keeper.filter(isStillValid) };
    }
  }

  #letLeasesPass(batch: Batch): void {
    const oldestMs = this.#batches[0]?.takenMs ?? batch.takenMs;
    const blocked = this.#blockedUpTo;
    if (blocked.has(everyone) || batch.takenMs - oldestMs > stuckMs) return;
    const { send, feed, keeper: extenderCommands = [] } = batch.ready;
    const ownPasses = !blocked.has(itself);
    const sendPasses = ({ to, message: { kind } }: Send) =>
      (kind === "renew" && ownPasses) || (kind === "renew-reply" && !blocked.has(to));
    const commandPasses = (command: ExtenderCommand) =>
      command.kind === "grant" ? !blocked.has(command.grant.host) : command.kind === "revoke" || ownPasses;
    batch.ready = {
      ...batch.ready,
      send: send.filter((each) => !sendPasses(each)),
      keeper: extenderCommands.filter((each) => !commandPasses(each)),
    };
    if (feed !== undefined && this.#fed !== undefined && ownPasses) {
      const { deadline } = feed;
      this.#overtaken = { upTo: batch.number, deadline };
      if (deadline.bootMs !== this.#fed.deadline.bootMs) this.#feed({ ...this.#fed, deadline });
    }
    this.#commandExtender(extenderCommands.filter(commandPasses), oldestMs);
    for (const each of send) if (sendPasses(each)) this.#ports.send(each);
  }

  /** The reason for a destroy that still waits for the disk has passed if the same copy is now to run again. */
  #withdrawDestroys(guest: string): void {
    for (const batch of this.#batches) {
      const act = batch.ready.act.filter((each) => each.kind !== "destroy" || each.guest !== guest);
      if (act.length < batch.ready.act.length) batch.ready = { ...batch.ready, act };
    }
  }

  /** A copy that must not run is suspended even while the disk hangs. No record has to precede that. */
  #letSuspendsPass(batch: Batch): void {
    const isOnlyAction = (suspend: Action) =>
      this.#batches.every(({ ready }) => ready.act.every((each) => each === suspend || each.guest !== suspend.guest));
    const passing = batch.ready.act.filter((each) => each.kind === "suspend" && isOnlyAction(each));
    if (passing.length === 0) return;
    batch.ready = { ...batch.ready, act: batch.ready.act.filter((each) => !passing.includes(each)) };
    for (const each of passing) this.#ports.beginAction(each);
  }

  #executeWritten(): void {
    if (this.#executing) return;
    this.#executing = true;
    while (!this.#ended && this.#batches[0]?.written === true) this.#execute(this.#batches.shift() as Batch);
    this.#executing = false;
  }

  #execute({ ready, number, takenMs, blocks }: Batch): void {
    const { persist, feed, send, act, keeper: extenderCommands = [] } = ready;
    for (const host of blocks) if (this.#blockedUpTo.get(host) === number) this.#blockedUpTo.delete(host);
    if (persist.length > 0) {
      this.#charter?.afterWrite(persist);
      this.#ports.stored(persist);
    }
    const overtaken = this.#overtaken;
    if (feed !== undefined)
      this.#feed(overtaken && number <= overtaken.upTo ? { ...feed, deadline: overtaken.deadline } : feed);
    this.#commandExtender(extenderCommands, takenMs);
    for (const each of send) this.#ports.send(each);
    for (const each of act) this.#ports.beginAction(each);
  }

  #feed(feed: DeadManFeed): void {
    this.#fed = feed;
    this.#ports.feed(feed);
  }

  #commandExtender(commands: readonly ExtenderCommand[], workingMs: number): void {
    for (const command of commands) {
      if (command.kind === "own") this.#charter?.setLease(command.lease);
      this.#ports.commandExtender(command.kind === "own" ? { ...command, giveUpMs: workingMs + stuckMs } : command);
    }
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
  if (dependents[record.kind] === "own") return [itself];
  return [dependents[record.kind] === "host" && "host" in record ? record.host : everyone];
}
