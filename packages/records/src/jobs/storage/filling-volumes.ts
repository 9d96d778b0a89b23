import { Refusal } from "../../refusal.ts";
import type { PeerFenceResponse } from "../../replicas/replica-keeper.ts";

/**
 * The volumes to which disks are moving. No record names them yet, so DRBD's handler would be refused if one lost its
 * peer. Its I/O would stay suspended, and QEMU would block on it.
 */
export class FillingVolumes {
  readonly #states = new Map<string, "filling" | "abandoned" | "switched">();

  begin(name: string): void {
    this.#states.set(name, "filling");
  }

  /** Call this just before the guest switches to the volume. @throws Refusal */
  switchTo(name: string): void {
    if (this.#states.get(name) !== "filling") throw new Refusal(`${name} has lost its other replica during the move`);
    this.#states.set(name, "switched");
  }

  /** Call this once a record names the volume, or the copy has ended. */
  end(name: string): void {
    this.#states.delete(name);
  }

  /** A volume may continue alone without a record if no guest will ever use it. Undefined for any other volume. */
  fencePeer(name: string): PeerFenceResponse | undefined {
    const state = this.#states.get(name);
    if (state === undefined) return undefined;
    if (state === "switched") return { kind: "pending", why: "the move to this volume is being recorded" };
    this.#states.set(name, "abandoned");
    return { kind: "recorded" };
  }
}
