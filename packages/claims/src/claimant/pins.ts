import type { HostInit } from "../base/host.ts";
import type { HostId } from "../base/types.ts";
import type { RegisterValue } from "../formats/registers.ts";
import { pinOf } from "../formats/run-id.ts";
import type { Rules } from "../rules/rules.ts";

/** Decides whose a pin is, and whether it still holds (protocol, step 23). */
export class Pins {
  /** The pin that this machine writes. */
  readonly own: string;
  readonly #self: HostId;
  readonly #rules: Rules["pins"];
  /** For each host, the newest incarnation that `confirm-dead` has covered. */
  readonly #confirmed = new Map<HostId, number>();

  constructor({ pins }: Rules, { host, machine = "" }: Pick<HostInit, "host" | "machine">) {
    this.own = pinOf(machine);
    this.#self = host;
    this.#rules = pins;
  }

  isOwn(value: RegisterValue | undefined): boolean {
    return value?.owner === this.#self && value.run.pin !== undefined && this.#rules.isOwnPin(value.run.pin, this.own);
  }

  /** Whether another machine may be running the guest, whatever has become of its lease. */
  isElsewhere(value: RegisterValue | undefined): boolean {
    if (value?.run.pin === undefined || value.owner === null || this.isOwn(value)) return false;
    return this.#rules.blocksClaim(!this.#rules.isEnded(this.#confirmed.get(value.owner) ?? 0, value.inc));
  }

  onConfirmedDead(host: HostId, inc: number): void {
    this.#confirmed.set(host, Math.max(inc, this.#confirmed.get(host) ?? 0));
  }

  /** An incarnation that is alive may still run the pinned guests of earlier ones, so the whole confirmation ends. */
  onAlive(host: HostId, inc: number): void {
    if ((this.#confirmed.get(host) ?? 0) >= inc) this.#confirmed.delete(host);
  }
}
