/** Knows which guests may start from data other than what they last wrote. */
import type { GuestId } from "@berth/claims";
import type { StartCheckPorts } from "./check-ports.ts";

/** An operator's permission to start from other data. The next start consumes it. */
export interface Acceptance {
  readonly operator: string;
  readonly usesOverlay: boolean;
  readonly untilMs: number;
}

type WaiverPorts = Pick<StartCheckPorts, "isDisposable" | "nowMs">;

/** Lifetime of an unused permission, since the circumstances for which it was given may change. */
const acceptanceMs = 10 * 60_000;

export class Waivers {
  readonly #ports: WaiverPorts;
  readonly #accepted = new Map<GuestId, Acceptance>();

  constructor(ports: WaiverPorts) {
    this.#ports = ports;
  }

  accept(guest: GuestId, operator: string, usesOverlay: boolean): void {
    this.#accepted.set(guest, { operator, usesOverlay, untilMs: this.#ports.nowMs() + acceptanceMs });
  }

  acceptanceOf(guest: GuestId): Acceptance | undefined {
    const acceptance = this.#accepted.get(guest);
    return acceptance !== undefined && acceptance.untilMs > this.#ports.nowMs() ? acceptance : undefined;
  }

  endAcceptance(guest: GuestId): void {
    this.#accepted.delete(guest);
  }

  /** Returns why the guest may start from other data, or undefined if it may not. */
  reasonFor(guest: GuestId): string | undefined {
    if (this.#ports.isDisposable(guest)) return "its data is disposable";
    const acceptance = this.acceptanceOf(guest);
    return acceptance && `${acceptance.operator} accepted other data`;
  }
}
