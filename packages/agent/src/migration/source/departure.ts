import { setTimeout as delay } from "node:timers/promises";
import type { GuestId, HostId } from "@berth/claims";
import type { MigrationDriver } from "@berth/drivers/migration-driver";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { ActionResult } from "../../guests/action-executor.ts";
import type { MoveItem, OfferedDisk } from "../calls.ts";
import { type MigrationContext, withMover } from "../context.ts";
import { asidePath, type DiskEntry, isDecided, setAside } from "../disks/disk-ledger.ts";
import { settleDisks } from "../disks/disk-settling.ts";

export const watchMs = 250;

/** Migrates the guest and calls {@link Departure.handOver} along the way, or throws. */
export type MigrationProcedure = (departure: Departure, mover: MigrationDriver) => Promise<void>;

/** A migration failure that a retry cannot fix: the guest must be shut down here and started on the destination. */
export class MustBoot extends AgentError {}

/** One outgoing migration, with the logic common to migrations by the agent and manual ones with `virsh`. */
export class Departure {
  readonly context: MigrationContext;
  readonly id: string;
  readonly guest: GuestId;
  readonly to: HostId;
  /** Resolves when the migration and its cleanup have ended on this host. Never rejects. */
  readonly over: Promise<void>;
  /** Whether a failure from now on counts against the destination. */
  involvesDestination = false;
  /** Set during post-copy, in which the guest can be lost even after the handover. */
  owesMemory = false;
  readonly #end = Promise.withResolvers<ActionResult>();
  readonly #cancel = new AbortController();
  #disks: DiskEntry | undefined;
  #hasLeft = false;
  #isWithdrawn = false;

  constructor(
    context: MigrationContext,
    { id, guest, to }: Pick<Departure, "id" | "guest" | "to">,
    procedure: MigrationProcedure,
  ) {
    this.context = context;
    this.id = id;
    this.guest = guest;
    this.to = to;
    context.board.begin(guest, to, "preparing");
    this.over = this.#run(procedure);
  }

  /** The result for the protocol. After a handover it resolves before the local process has ended. */
  get end(): Promise<ActionResult> {
    return this.#end.promise;
  }

  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  get signal(): AbortSignal {
    return this.#cancel.signal;
  }

  /** Ends a migration that is no longer wanted. */
  cancel(why: string): void {
    if (!this.signal.aborted) this.#isWithdrawn = true;
    this.abandon(why);
  }

  /** Ends a migration that cannot succeed. */
  abandon(why: string): void {
    if (!this.#hasLeft) this.#cancel.abort(new AgentError("ABORTED", why));
  }

  updateStatus(change: Partial<MoveItem>): void {
    this.context.board.change(this.guest, change);
  }

  /** Records the disks to be copied in the ledger. Must be called before any of their data is sent. */
  async recordDisks(disks: readonly OfferedDisk[]): Promise<void> {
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
    await this.context.ledger.put(this.#disks);
  }

  /** Commits the migration: the point of no return. Throws only if that point was not reached. */
  async handOver(ticket: string): Promise<void> {
    const disks = this.#disks;
    if (disks !== undefined) {
      let isRenamed = false;
      await setAside(disks, () => {
        isRenamed = true;
      }).catch(async (error: unknown) => {
        // A rename that reports an error may still have taken effect.
        if (!isRenamed && !(await isDecided(disks))) throw error;
      });
      this.updateStatus({ stale_disks: disks.paths.map((path) => asidePath(disks, path)) });
    }
    this.#hasLeft = true;
    this.#end.resolve({ outcome: "done", ticket });
  }

  /** Whether this host's lease is valid, or becomes valid within a few seconds. */
  async isLeased(): Promise<boolean> {
    const { ownership } = this.context;
    for (let polls = 0; polls < 20; polls += 1) {
      if (ownership.standing().leaseRemainingMs > 0) return true;
      await delay(watchMs);
    }
    return false;
  }

  async #run(procedure: MigrationProcedure): Promise<void> {
    const { context, id, guest, to } = this;
    const failure = await withMover(context, guest, (mover) => procedure(this, mover)).then(
      () => undefined,
      (error: unknown) => this.signal.reason ?? error,
    );
    await context.links.close(id);
    // Either step may fail: the destination also polls for the outcome, and the next tick settles the disks.
    if (!this.#hasLeft) context.rpc.call(to, "drop", { id }).catch(() => {});
    if (this.#disks !== undefined) await settleDisks(context, this.#disks).catch(() => {});
    const [reason, boots] = [reasonOf(failure), failure instanceof MustBoot];
    if (failure === undefined || (this.#hasLeft && !this.owesMemory)) {
      const text = `${guest} has moved to ${to}, but the cleanup on ${context.self} failed: ${reason}`;
      if (failure !== undefined) context.eventLog.write({ level: "warning", code: "MOVE_CLEANUP_FAILED", guest, text });
      const warning = failure !== undefined && { reason: text };
      return this.updateStatus({ phase: "arrived", memory_left_bytes: 0, disk_left_bytes: 0, ...warning });
    }
    if (this.involvesDestination && !this.#isWithdrawn && !boots)
      context.events.emit("attempt-failed", guest, to, `a migration to it failed: ${reason}`);
    if (context.board.get(guest)?.phase !== "boot") this.updateStatus({ phase: boots ? "boot" : "failed", reason });
    this.#end.resolve({ outcome: "failed", reason, ...(boots && { boots }) });
  }
}
