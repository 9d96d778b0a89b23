import { setTimeout as delay } from "node:timers/promises";
import type { GuestId, HostId } from "@berth/claims";
import type { MigrationDriver } from "@berth/drivers/migration-driver";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { ActionResult } from "../../guests/action-executor.ts";
import type { MoveItem, OfferedDisk } from "../calls.ts";
import { type MigrationContext, withMover } from "../context.ts";
import { asidePath, type DiskEntry, isDecided, setAside } from "../disks/disk-ledger.ts";
import { settleDisks } from "../disks/disk-settling.ts";

/** Between two looks at a migration. */
export const watchMs = 250;

/** Takes the guest there, and calls {@link Departure.handOver} on the way; or throws. */
export type Journey = (departure: Departure, mover: MigrationDriver) => Promise<void>;

/** Trying again will not help: the guest is to be shut down here and started there. */
export class MustBoot extends AgentError {}

/** One guest on its way from here: what is the same whether the agent sends it or an operator's `virsh`. */
export class Departure {
  readonly parts: MigrationContext;
  readonly id: string;
  readonly guest: GuestId;
  readonly to: HostId;
  /** Nothing is left to do here. Never rejects. */
  readonly over: Promise<void>;
  readonly #end = Promise.withResolvers<ActionResult>();
  readonly #cancel = new AbortController();
  #disks: DiskEntry | undefined;
  #hasLeft = false;

  constructor(context: MigrationContext, { id, guest, to }: Pick<Departure, "id" | "guest" | "to">, journey: Journey) {
    this.parts = context;
    this.id = id;
    this.guest = guest;
    this.to = to;
    context.board.begin(guest, to, "preparing");
    this.over = this.#run(journey);
  }

  /** What the protocol is told; after a hand-over, before the process here has ended. */
  get end(): Promise<ActionResult> {
    return this.#end.promise;
  }

  /** The copy here will never execute again. */
  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  get signal(): AbortSignal {
    return this.#cancel.signal;
  }

  cancel(why: string): void {
    if (!this.#hasLeft) this.#cancel.abort(new AgentError("ABORTED", why));
  }

  show(change: Partial<MoveItem>): void {
    this.parts.board.change(this.guest, change);
  }

  /** Before the first byte of them is sent. */
  async noteDisks(disks: readonly OfferedDisk[]): Promise<void> {
    if (disks.length === 0) return;
    const { id, guest, to: peer } = this;
    this.#disks = {
      id,
      guest,
      peer,
      side: "leaving",
      paths: disks.map(({ path }) => path),
      at: new Date().toISOString(),
    };
    await this.parts.ledger.put(this.#disks);
  }

  /** The point of no return. Throws only before it. */
  async handOver(ticket: string): Promise<void> {
    const disks = this.#disks;
    if (disks !== undefined) {
      let isRenamed = false;
      await setAside(disks, () => {
        isRenamed = true;
      }).catch(async (error: unknown) => {
        // A rename that reports an error may have happened all the same.
        if (!isRenamed && !(await isDecided(disks))) throw error;
      });
      this.show({ stale_disks: disks.paths.map((path) => asidePath(disks, path)) });
    }
    this.#hasLeft = true;
    this.#end.resolve({ outcome: "done", ticket });
  }

  /** Whether this host's lease holds, or comes back within a few seconds. */
  async isLeased(): Promise<boolean> {
    const { ownership } = this.parts;
    for (let looks = 0; looks < 20; looks += 1) {
      if (ownership.standing().leaseRemainingMs > 0) return true;
      await delay(watchMs);
    }
    return false;
  }

  async #run(journey: Journey): Promise<void> {
    const { parts: context, id, guest, to } = this;
    const failure = await withMover(context, guest, (mover) => journey(this, mover)).then(
      () => undefined,
      (error: unknown) => this.signal.reason ?? error,
    );
    await context.links.close(id);
    // Both are made up for: the destination asks by itself, and so does the next tick.
    if (!this.#hasLeft) context.exchange.ask(to, "drop", { id }).catch(() => {});
    if (this.#disks !== undefined) await settleDisks(context, this.#disks).catch(() => {});
    if (failure === undefined) return this.show({ phase: "arrived", memory_left_bytes: 0, disk_left_bytes: 0 });
    const [reason, boots] = [reasonOf(failure), failure instanceof MustBoot];
    if (context.board.get(guest)?.phase !== "boot") this.show({ phase: boots ? "boot" : "failed", reason });
    this.#end.resolve({ outcome: "failed", reason, ...(boots && { boots }) });
  }
}
