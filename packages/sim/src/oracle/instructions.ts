/** The policies and operator commands delivered to one host. Queries cover any point since a given time. */
import type { HostEvent, PromisedGuest } from "@berth/claims";

const never = Number.NEGATIVE_INFINITY;
const inForce = Number.POSITIVE_INFINITY;

export class Instructions {
  #drainUntilMs = never;
  #switchingOff = false;
  #policies: { readonly guests: readonly PromisedGuest[]; untilMs: number }[] = [];
  readonly #released = new Set<string>();

  delivered(event: HostEvent, nowMs: number): void {
    if (event.kind === "start") this.#switchingOff = false;
    // An `undrain` that had not reached the disk was never confirmed.
    if (event.kind === "start" && event.durable.some(({ kind }) => kind === "draining")) this.#drainUntilMs = inForce;
    if (event.kind === "policy") {
      const last = this.#policies.at(-1);
      if (last !== undefined) last.untilMs = nowMs;
      this.#policies.push({ guests: event.guests, untilMs: inForce });
    }
    if (event.kind !== "operator") return;
    const { command } = event;
    if (command.kind === "switching-off") this.#switchingOff = true;
    if (command.kind === "release" || (command.kind === "move" && command.boots)) this.#released.add(command.guest);
    if (command.kind === "undrain") this.#drainUntilMs = Math.min(this.#drainUntilMs, nowMs);
    if (command.kind === "drain") this.#drainUntilMs = inForce;
  }

  /** Records that the guest has left this host, which completes its release. */
  left(guest: string): void {
    this.#released.delete(guest);
  }

  isReleased(guest: string): boolean {
    return this.#switchingOff || this.#released.has(guest);
  }

  isDrained(sinceMs: number): boolean {
    return this.#drainUntilMs >= sinceMs;
  }

  /** Returns the guest's promises since `sinceMs`. If policy has dropped the guest, its last promise stays in force. */
  promises(guest: string, sinceMs: number): PromisedGuest[] {
    const found: PromisedGuest[] = [];
    let isInForce = true;
    for (const { guests, untilMs } of this.#policies.toReversed()) {
      if (untilMs < sinceMs && !isInForce) break;
      const promise = guests.find((each) => each.guest === guest);
      if (promise !== undefined) found.push(promise);
      isInForce = promise === undefined;
    }
    return found;
  }
}
