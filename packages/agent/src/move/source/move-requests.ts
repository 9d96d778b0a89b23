import type { GuestId, HostId, OperatorCommand } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import type { MoveTuning } from "@berth/runtime/config/move-settings";
import { recordActLater } from "../../fleet/audit-trail.ts";
import type { Question } from "../move-calls.ts";
import type { MoveParts } from "../move-parts.ts";
import { whyHeld } from "./held.ts";

/** What an operator has said of one guest's move, beside where to. */
export interface MoveRequest {
  readonly tuning: Partial<MoveTuning>;
  readonly boots: boolean;
  readonly drain: boolean;
  /** By `performance.now()`. */
  readonly bootAtMs: number;
}

/** What operators ask of this host's guests: written down, told to the protocol, and kept until the guest has gone. */
export class MoveRequests {
  readonly #parts: MoveParts;
  readonly #requests = new Map<GuestId, MoveRequest>();

  constructor(parts: MoveParts) {
    this.#parts = parts;
  }

  of(guest: GuestId): MoveRequest | undefined {
    return this.#requests.get(guest);
  }

  async start(
    from: HostId,
    { moves, tuning = {}, drain = false, bootAfter, operator }: Question<"start">,
  ): Promise<void> {
    const { board, self } = this.#parts;
    for (const { guest, to } of drain ? [] : moves) {
      this.requireOwned(guest);
      if (to === self) throw new AgentError("OPERATION_INVALID", `${self} has ${guest} already`);
    }
    const list = moves.map(({ guest, to }) => (to === undefined ? guest : `${guest} to ${to}`));
    // A drain is written down as that.
    await this.#admit(from, operator, drain ? undefined : `move ${list.join(", ")}`);
    const bootAtMs = performance.now() + 1000 * (bootAfter ?? Number.POSITIVE_INFINITY);
    for (const { guest, to, boots } of moves) {
      this.#requests.set(guest, { tuning, boots, drain, bootAtMs });
      if (board.underWay(guest) !== undefined) continue;
      board.begin(guest, to, boots ? "boot" : "waiting");
      if (bootAfter !== 0) this.#tell({ kind: "move", guest, boots, ...(to !== undefined && { to }) });
    }
    this.tick();
  }

  async cancel(from: HostId, { guest, operator }: Question<"cancel">): Promise<void> {
    const { board, self } = this.#parts;
    this.requireOwned(guest);
    if (this.of(guest)?.drain === true)
      throw new AgentError("OPERATION_INVALID", `${self} is being drained: \`berth undrain ${self}\` keeps its guests`);
    if (this.of(guest) === undefined && board.underWay(guest) === undefined)
      throw new AgentError("OPERATION_INVALID", `${guest} is not moving`);
    await this.#admit(from, operator, `cancel the move of ${guest}`);
    this.#takeBack(guest);
  }

  /** To be called with each command of an operator that did not come through here. */
  told({ kind }: OperatorCommand): void {
    if (kind !== "undrain") return;
    for (const [guest, { drain }] of this.#requests) if (drain) this.#takeBack(guest);
  }

  /** The protocol has forgotten the request. A drain tries again, on the same terms. */
  failed(guest: GuestId, reason: string): void {
    const { board, self } = this.#parts;
    const request = this.of(guest);
    if (request === undefined) return;
    if (!request.drain) this.#requests.delete(guest);
    if (["waiting", "boot"].includes(board.get(guest)?.phase ?? "")) board.change(guest, { phase: "failed", reason });
    if (!request.drain) return;
    const ways = `\`berth release ${guest}\` boots it elsewhere, \`berth undrain ${self}\` keeps it`;
    board.change(guest, { reason: `${board.get(guest)?.reason}. The drain tries again; ${ways}` });
  }

  tick(): void {
    const { ownership, board, eventLog } = this.#parts;
    for (const [guest, { bootAtMs, drain }] of this.#requests) {
      const held = whyHeld(this.#parts, guest);
      if (ownership.guest(guest)?.owned !== true) {
        this.#requests.delete(guest);
        if (board.get(guest)?.phase === "waiting")
          board.change(guest, { phase: "boot", reason: "it left before its turn" });
      } else if (held !== undefined) {
        if (!drain) this.failed(guest, held);
      } else if (performance.now() >= bootAtMs) {
        this.#requests.delete(guest);
        const [reason, to] = ["the time for a live move is up", board.get(guest)?.to ?? undefined];
        eventLog.write({ level: "info", code: "MOVE_BOOTS", guest, text: `${guest} boots anew: ${reason}` });
        board.change(guest, { phase: "boot", reason });
        this.#tell({ kind: "release", guest, ...(to !== undefined && { to }) });
      }
    }
  }

  /** @throws AgentError OPERATION_INVALID */
  requireOwned(guest: GuestId): void {
    const { ownership, self } = this.#parts;
    if (ownership.guest(guest)?.owned !== true)
      throw new AgentError("OPERATION_INVALID", `${self} does not own ${guest}`);
  }

  #takeBack(guest: GuestId): void {
    const { board, ownership } = this.#parts;
    this.#requests.delete(guest);
    if (board.underWay(guest) === undefined && ownership.guest(guest)?.owned === true)
      board.change(guest, { phase: "failed", reason: "the move is no longer wanted" });
    this.#tell({ kind: "stay", guest });
  }

  async #admit(from: HostId, operator: string, act: string | undefined): Promise<void> {
    const { self, agent, config, eventLog } = this.#parts;
    if (from !== self && !agent.remoteOrders)
      throw new AgentError(
        "NOT_AUTHORISED",
        "it takes no orders from other hosts (remote_orders: false in its configuration)",
      );
    if (act === undefined) return;
    await recordActLater(config.stateDir, {
      at: new Date().toISOString(),
      operator,
      act,
      reason: `asked for on ${from}`,
    });
    eventLog.write({ level: "info", code: "OPERATOR", host: from, text: `${operator} on ${from} asks to ${act}` });
  }

  #tell(command: OperatorCommand): void {
    this.#parts.protocol.handle({ kind: "operator", command });
  }
}
