import { setTimeout as delay } from "node:timers/promises";
import type { Action, GuestId, HostId } from "@berth/claims";
import { randomId } from "@berth/p2p/requests";
import { AgentError } from "@berth/runtime/agent-error";
import type { ActionResult } from "../../guests/action-executor.ts";
import type { CallRequest, CallResponse } from "../calls.ts";
import type { MigrationContext } from "../context.ts";
import { isDecided } from "../disks/disk-ledger.ts";
import { Departure, type MigrationProcedure } from "./departure.ts";
import { followManualMigration } from "./manual-migration.ts";
import { MoveRequests } from "./move-requests.ts";
import { sendGuest } from "./send-guest.ts";

/** Must be shorter than the 3 s for which libvirt's hook at the destination waits for its agent. */
const followMs = 2_500;

interface ManualMigration extends CallRequest<"follow"> {
  readonly to: HostId;
  readonly respond: (refusal?: string) => void;
}

export class Departures {
  readonly requests: MoveRequests;
  readonly #context: MigrationContext;
  readonly #inProgress = new Map<GuestId, Departure>();
  readonly #manual = new Map<GuestId, ManualMigration>();

  constructor(context: MigrationContext) {
    this.#context = context;
    this.requests = new MoveRequests(context);
  }

  of(guest: GuestId): Departure | undefined {
    return this.#inProgress.get(guest);
  }

  async move({ guest, to, pausedByHand, liveOnly }: Extract<Action, { kind: "move" }>): Promise<ActionResult> {
    const manual = this.#manual.get(guest)?.to === to ? this.#manual.get(guest) : undefined;
    const request = this.requests.of(guest);
    const tuning = { ...this.#context.agent.moves, ...request?.tuning };
    const procedure: MigrationProcedure = (departure, mover) =>
      manual === undefined
        ? sendGuest(departure, mover, {
            tuning,
            boots: liveOnly ? false : request?.boots,
            pausedByHand: pausedByHand === true,
          })
        : followManualMigration(departure, mover, manual.ticket, manual.respond);
    const departure = new Departure(this.#context, { id: manual?.id ?? randomId(), guest, to }, procedure);
    this.#inProgress.set(guest, departure);
    void departure.over.then(() => this.of(guest) === departure && this.#inProgress.delete(guest));
    const end = await departure.end;
    manual?.respond(end.reason);
    return end;
  }

  /**
   * Handles the destination's notice of a manual migration. Resolves once the protocol treats the guest as migrating.
   */
  async follow(to: HostId, request: CallRequest<"follow">): Promise<void> {
    const { guest } = request;
    const { protocol } = this.#context;
    this.requests.requireOwned(guest);
    if (this.of(guest) !== undefined) throw new AgentError("OPERATION_INVALID", `${guest} is already migrating`);
    const { promise, resolve: respond } = Promise.withResolvers<string | undefined>();
    this.#manual.set(guest, { ...request, to, respond });
    protocol.handle({ kind: "operator", command: { kind: "move", guest, to, boots: false } });
    const refusal = await Promise.race([
      promise,
      delay(followMs, "other migrations are ahead of it: try again", { ref: false }),
    ]);
    this.#manual.delete(guest);
    if (refusal === undefined) return;
    protocol.handle({ kind: "operator", command: { kind: "stay", guest } });
    throw new AgentError("OPERATION_INVALID", refusal);
  }

  /** `left` is known only if disks were copied; otherwise the protocol conveys the result. */
  async outcome(id: string): Promise<CallResponse<"outcome">> {
    const entry = this.#context.ledger.get(id);
    if ([...this.#inProgress.values(), ...this.#manual.values()].some((each) => each.id === id))
      return { guest: "moving" };
    return { guest: entry !== undefined && (await isDecided(entry)) ? "left" : "stayed" };
  }

  async stop(): Promise<void> {
    const all = [...this.#inProgress.values()];
    for (const departure of all) departure.cancel("the agent is stopping");
    await Promise.all(all.map(({ over }) => over));
  }
}
