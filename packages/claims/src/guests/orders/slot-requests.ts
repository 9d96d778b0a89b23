import type { OperatorCommand } from "../../base/events.ts";
import type { Now } from "../../base/time.ts";
import { decodeSlot, encodeSlot, type MaintenanceSlot, slotRegister } from "../../formats/orders.ts";
import type { GuestController } from "../guest-controller.ts";
import type { StopCommands } from "./stop-commands.ts";

/** How long a run counts as waiting after its last request, which it repeats twice a minute unless it was killed. */
const waitingMs = 45_000;

/** Passes this host's requests for the maintenance slot to the voters, and advertises that it waits. */
export class SlotRequests {
  readonly #guests: GuestController;
  readonly #commands: StopCommands;
  #waiting: { readonly run: number; readonly untilMs: number } | undefined;

  constructor(guests: GuestController, commands: StopCommands) {
    this.#guests = guests;
    this.#commands = commands;
  }

  /** The last slot that the voters are known to have chosen. */
  slot(now: Now): MaintenanceSlot | undefined {
    const order = this.#guests.context.holds.stops.latest(slotRegister, undefined, now);
    return order && decodeSlot(order);
  }

  request({ slot, stamp }: Extract<OperatorCommand, { kind: "maintenance" }>, now: Now): void {
    this.#waiting = slot.step === "draining" ? { run: slot.run, untilMs: now.bootMs + waitingMs } : undefined;
    // Replacing a ballot in progress could keep a slow fleet from ever completing one.
    if (this.#commands.pending.some(({ guest }) => guest === slotRegister)) return;
    this.#commands.begin(encodeSlot(slot, stamp), now);
  }

  tick(now: Now): void {
    const { here } = this.#guests.context;
    const waiting = this.#waiting;
    if (waiting && (now.bootMs >= waiting.untilMs || this.slot(now)?.run === waiting.run)) this.#waiting = undefined;
    if (here.awaitsSlot === (this.#waiting !== undefined)) return;
    here.awaitsSlot = !here.awaitsSlot;
    this.#guests.hostDirty = true;
  }
}
