import { setTimeout as delay } from "node:timers/promises";
import type { Action, GuestId, HostId } from "@berth/claims";
import { randomId } from "@berth/p2p/requests";
import { AgentError } from "@berth/runtime/agent-error";
import type { ActionResult } from "../../guests/action-executor.ts";
import type { CallRequest, CallResponse } from "../calls.ts";
import type { MigrationContext } from "../context.ts";
import { isDecided } from "../disks/disk-ledger.ts";
import { Departure, type Journey } from "./departure.ts";
import { followManualMigration } from "./manual-migration.ts";
import { MoveRequests } from "./move-requests.ts";
import { sendGuest } from "./send-guest.ts";

/** Must be shorter than the 3 s for which libvirt's hook at the destination waits for its agent. */
const followMs = 2_500;

interface ByHand extends CallRequest<"follow"> {
  readonly to: HostId;
  /** Responds to the destination, with a reason if the migration must not proceed. */
  readonly answer: (refusal?: string) => void;
}

/** The outgoing migrations. */
export class Departures {
  readonly requests: MoveRequests;
  readonly #context: MigrationContext;
  readonly #underWay = new Map<GuestId, Departure>();
  readonly #byHand = new Map<GuestId, ByHand>();

  constructor(context: MigrationContext) {
    this.#context = context;
    this.requests = new MoveRequests(context);
  }

  of(guest: GuestId): Departure | undefined {
    return this.#underWay.get(guest);
  }

  /** Executes the protocol's `move` action. */
  async move({ guest, to, pausedByHand, liveOnly }: Extract<Action, { kind: "move" }>): Promise<ActionResult> {
    const byHand = this.#byHand.get(guest)?.to === to ? this.#byHand.get(guest) : undefined;
    const request = this.requests.of(guest);
    const tuning = { ...this.#context.agent.moves, ...request?.tuning };
    const journey: Journey = (departure, mover) =>
      byHand === undefined
        ? sendGuest(departure, mover, {
            tuning,
            boots: liveOnly ? false : request?.boots,
            pausedByHand: pausedByHand === true,
          })
        : followManualMigration(departure, mover, byHand.ticket, byHand.answer);
    const departure = new Departure(this.#context, { id: byHand?.id ?? randomId(), guest, to }, journey);
    this.#underWay.set(guest, departure);
    void departure.over.then(() => this.of(guest) === departure && this.#underWay.delete(guest));
    const end = await departure.end;
    byHand?.answer(end.reason);
    return end;
  }

  /**
   * Handles the destination's notice that its libvirtd is about to receive the guest in a manual migration. Resolves
   * once the protocol treats the guest as migrating.
   */
  async follow(to: HostId, question: CallRequest<"follow">): Promise<void> {
    const { guest } = question;
    const { protocol } = this.#context;
    this.requests.requireOwned(guest);
    if (this.of(guest) !== undefined) throw new AgentError("OPERATION_INVALID", `${guest} is already migrating`);
    const { promise, resolve: answer } = Promise.withResolvers<string | undefined>();
    this.#byHand.set(guest, { ...question, to, answer });
    protocol.handle({ kind: "operator", command: { kind: "move", guest, to, boots: false } });
    const refusal = await Promise.race([
      promise,
      delay(followMs, "other migrations are ahead of it: try again", { ref: false }),
    ]);
    this.#byHand.delete(guest);
    if (refusal === undefined) return;
    protocol.handle({ kind: "operator", command: { kind: "stay", guest } });
    throw new AgentError("OPERATION_INVALID", refusal);
  }

  /**
   * Reports a migration's outcome to the destination. `left` is known only if disks were copied; otherwise the protocol
   * conveys the result.
   */
  async outcome(id: string): Promise<CallResponse<"outcome">> {
    const entry = this.#context.ledger.get(id);
    if ([...this.#underWay.values(), ...this.#byHand.values()].some((each) => each.id === id))
      return { guest: "moving" };
    return { guest: entry !== undefined && (await isDecided(entry)) ? "left" : "stayed" };
  }

  async stop(): Promise<void> {
    const all = [...this.#underWay.values()];
    for (const departure of all) departure.cancel("the agent is stopping");
    await Promise.all(all.map(({ over }) => over));
  }
}
