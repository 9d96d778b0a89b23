import type { GuestId, OperatorCommand } from "@berth/claims";
import { guestWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { MoveTuning } from "@berth/runtime/config/move-settings";
import type { CallRequest } from "../calls.ts";
import type { MigrationContext } from "../context.ts";
import { whyHeld } from "./held.ts";

export interface MoveRequest {
  readonly tuning: Partial<MoveTuning>;
  readonly boots?: boolean;
  readonly drain: boolean;
  /** The operator accepts that the guest is shut down although no other host can start it. */
  readonly anyway: boolean;
  /** No other host can start the guest, so it is shut down without an attempt to migrate it. */
  readonly isStranded?: boolean;
  /** Deadline on the boot-time clock, after which the guest is restarted elsewhere instead of migrated live. */
  readonly bootAtMs: number;
}

/** A restarted agent needs this long to learn which hosts could start its guests. */
const listenMs = 5_000;

export class MoveRequests {
  readonly #context: MigrationContext;
  readonly #requests = new Map<GuestId, MoveRequest>();

  constructor(context: MigrationContext) {
    this.#context = context;
  }

  of(guest: GuestId): MoveRequest | undefined {
    return this.#requests.get(guest);
  }

  start({ moves, tuning = {}, drain = false, anyway = false, bootAfter }: CallRequest<"start">): void {
    const { board, clock } = this.#context;
    const nowMs = clock.now().bootMs;
    if (drain) {
      const live = moves.filter(({ boots }) => !boots).map(({ guest }) => guest);
      const limits = anyway ? { live: [], down: "all" as const } : { live, down: [] };
      const deadline = bootAfter !== undefined && { bootAtMs: nowMs + 1000 * bootAfter };
      this.#submit({ kind: "drain-terms", terms: { ...limits, ...deadline } });
    }
    for (const { guest, to, boots } of moves) {
      const isStranded = anyway && boots && to === undefined;
      const seconds = isStranded ? 0 : (bootAfter ?? Number.POSITIVE_INFINITY);
      this.#requests.set(guest, { tuning, boots, drain, anyway, isStranded, bootAtMs: nowMs + 1000 * seconds });
      if (board.inProgress(guest) !== undefined) continue;
      board.begin(guest, to, boots ? "boot" : "waiting");
      if (seconds !== 0) this.#submit({ kind: "move", guest, boots, ...(to !== undefined && { to }) });
    }
    this.tick();
  }

  /** Resumes a drain that an earlier agent run began, with its stored deadline. */
  resumeDrain(): void {
    const { ownership, board, clock } = this.#context;
    const { drainTerms, guests } = ownership.view();
    if (drainTerms?.bootAtMs === undefined) return;
    const bootAtMs = Math.max(drainTerms.bootAtMs, clock.now().bootMs + listenMs);
    for (const { guest, owned } of guests) {
      if (!owned || this.#requests.has(guest)) continue;
      this.#requests.set(guest, { tuning: {}, drain: true, anyway: drainTerms.down === "all", bootAtMs });
      if (board.get(guest) === undefined) board.begin(guest, undefined, "waiting");
    }
  }

  cancel(guest: GuestId): void {
    const { board, self } = this.#context;
    if (this.of(guest)?.drain === true)
      throw new AgentError("OPERATION_INVALID", `${self} is being drained: \`berth undrain ${self}\` keeps its guests`);
    if (this.of(guest) === undefined && board.inProgress(guest) === undefined)
      throw new AgentError("OPERATION_INVALID", `${guest} is not migrating`);
    this.#withdraw(guest);
  }

  cancelDrain(): void {
    for (const [guest, { drain }] of this.#requests) if (drain) this.#withdraw(guest);
  }

  /** Handles a failed migration, whose request the protocol has dropped. A drain retries on the same terms. */
  failed(guest: GuestId, reason: string): void {
    const { board, self } = this.#context;
    const request = this.of(guest);
    if (request === undefined) return;
    if (!request.drain) this.#requests.delete(guest);
    if (["waiting", "boot"].includes(board.get(guest)?.phase ?? "")) board.change(guest, { phase: "failed", reason });
    if (!request.drain) return;
    const alternatives = `\`berth release ${guestWord(guest)}\` restarts it elsewhere, \`berth undrain ${self}\` keeps it`;
    board.change(guest, { reason: `${board.get(guest)?.reason}. The drain will retry; ${alternatives}` });
  }

  tick(): void {
    const { ownership, board, eventLog, clock } = this.#context;
    for (const [guest, { bootAtMs, drain, anyway, isStranded }] of this.#requests) {
      const held = whyHeld(this.#context, guest);
      if (ownership.guest(guest)?.owned !== true) {
        this.#requests.delete(guest);
        if (board.get(guest)?.phase === "waiting")
          board.change(guest, { phase: "boot", reason: "it left this host before its migration started" });
      } else if (held !== undefined) {
        if (!drain) this.failed(guest, held);
      } else if (clock.now().bootMs >= bootAtMs) {
        this.#requests.delete(guest);
        const to = board.get(guest)?.to ?? undefined;
        const [verb, reason] = isStranded
          ? ["shuts down", "no other host can run it"]
          : ["restarts", "the live migration timed out"];
        eventLog.write({ level: "info", code: "MOVE_BOOTS", guest, text: `${guest} ${verb}: ${reason}` });
        board.change(guest, { phase: "boot", reason });
        const limit = anyway ? { mayStrand: true as const } : drain && { byDrain: true as const };
        this.#submit({ kind: "release", guest, ...(to !== undefined && { to }), ...limit });
      }
    }
  }

  /** @throws AgentError OPERATION_INVALID */
  requireOwned(guest: GuestId): void {
    const { ownership, self } = this.#context;
    if (ownership.guest(guest)?.owned !== true)
      throw new AgentError("OPERATION_INVALID", `${self} does not own ${guest}`);
  }

  #withdraw(guest: GuestId): void {
    const { board, ownership } = this.#context;
    this.#requests.delete(guest);
    if (board.inProgress(guest) === undefined && ownership.guest(guest)?.owned === true)
      board.change(guest, { phase: "failed", reason: "the migration is no longer needed" });
    this.#submit({ kind: "stay", guest });
  }

  #submit(command: OperatorCommand): void {
    this.#context.protocol.handle({ kind: "operator", command });
  }
}
