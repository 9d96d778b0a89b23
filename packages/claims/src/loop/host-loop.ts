/**
 * Carries out what a host's machine says, in the order of `ready.ts`, without a clock, a disk or a socket of its own.
 *
 * An event goes in with one reading of the clocks. What comes out waits until its own records and all earlier ones are on the
 * disk; then the dead-man's file is replaced, messages leave, acts begin. The agent hands in real parts, the simulator virtual ones.
 */
import type { HostEvent } from "../events.ts";
import type { Host } from "../host.ts";
import type { Act, DeadManFeed, Note, Ready, Send } from "../ready.ts";
import type { DurableRecord } from "../records.ts";
import type { Now } from "../time.ts";

/** What a loop needs of the machine that it runs on. Whatever answers does so by a call back, never by waiting. */
export interface LoopPorts {
  now(): Now;
  /** How long a lease lasts. A fleet that has chosen a long one is as patient with its disks. */
  fenceMs?(): number;
  /** Hand in a `wake` when boot-time shows this moment; replaces the one asked for before. */
  wakeAt(bootMs: number, now: Now): void;
  /** Calls `done` once all of it is on the disk. Several may be under way; they end in order. */
  persist(records: readonly DurableRecord[], done: () => void): void;
  /** Told in order, before anything of that batch is sent. */
  stored(records: readonly DurableRecord[]): void;
  feed(feed: DeadManFeed): void;
  send(send: Send): void;
  /** Begins an act; its end comes back as an event, in a later turn. */
  act(act: Act): void;
  note(note: Note): void;
  /** The loop has ended: a clock, the machine or a port threw. */
  failed(error: unknown): void;
}

/** With more batches than these waiting for the disk, the wait may cost a lease. */
const crowdedFrom = 16;
/** A disk that is further behind is not busy but stuck: its host must lose the lease, or no other takes its guests. */
const stuckMs = 8_000;

const isOfClaim = ({ kind }: DurableRecord) => kind === "voter-register" || kind === "owned";

interface Batch {
  ready: Ready;
  written: boolean;
  readonly takenMs: number;
}

/** One life of a host's machine. */
export class HostLoop {
  readonly #machine: Pick<Host, "step" | "takeReady">;
  readonly #ports: LoopPorts;
  readonly #batches: Batch[] = [];
  #carrying = false;
  #ended = false;

  constructor(components: { readonly machine: Pick<Host, "step" | "takeReady">; readonly ports: LoopPorts }) {
    this.#machine = components.machine;
    this.#ports = components.ports;
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** Takes one event. After the end nothing is taken any more. */
  handle(event: HostEvent): void {
    if (this.#ended) return;
    this.#orFail(() => {
      const now = this.#ports.now();
      this.#machine.step(event, now);
      const ready = this.#machine.takeReady();
      if (ready.nextWakeMs !== undefined) this.#ports.wakeAt(ready.nextWakeMs, now);
      this.#take(ready, now);
    });
  }

  /** Stops between two batches, as a crash would. */
  end(): void {
    this.#ended = true;
    this.#batches.length = 0;
  }

  /** Ends it, for a write that failed: what reached the disk is not known. */
  fail(error: unknown): void {
    if (this.#ended) return;
    this.end();
    this.#ports.failed(error);
  }

  #take(ready: Ready, now: Now): void {
    for (const note of ready.notes) this.#ports.note(note);
    const { persist, feed, send, act } = ready;
    if (persist.length === 0 && feed === undefined && send.length === 0 && act.length === 0) return;
    const batch: Batch = { ready, written: persist.length === 0, takenMs: now.bootMs };
    this.#batches.push(batch);
    if (this.#batches.length > crowdedFrom) this.#letLeasesPass(batch);
    if (!batch.written)
      this.#ports.persist(persist, () => {
        batch.written = true;
        this.#orFail(() => this.#carryOn());
      });
    this.#carryOn();
  }

  /** On a busy host renewals and their answers do not wait for the writes of claims: they say nothing of them. */
  #letLeasesPass(batch: Batch): void {
    if (batch.takenMs - (this.#batches[0]?.takenMs ?? 0) > Math.max(stuckMs, this.#ports.fenceMs?.() ?? 0)) return;
    const { send } = batch.ready;
    const passing = send.filter(({ message }) => message.kind === "renew" || message.kind === "renew-reply");
    if (passing.length === 0 || !this.#batches.every(({ ready }) => ready.persist.every(isOfClaim))) return;
    batch.ready = { ...batch.ready, send: send.filter((each) => !passing.includes(each)) };
    for (const each of passing) this.#ports.send(each);
  }

  /** Everything that waits for no write any more. */
  #carryOn(): void {
    if (this.#carrying) return;
    this.#carrying = true;
    while (!this.#ended && this.#batches[0]?.written === true) this.#carryOut((this.#batches.shift() as Batch).ready);
    this.#carrying = false;
  }

  #carryOut({ persist, feed, send, act }: Ready): void {
    if (persist.length > 0) this.#ports.stored(persist);
    if (feed !== undefined) this.#ports.feed(feed);
    for (const each of send) this.#ports.send(each);
    for (const each of act) this.#ports.act(each);
  }

  #orFail(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.fail(error);
    }
  }
}
