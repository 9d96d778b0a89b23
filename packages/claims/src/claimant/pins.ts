import type { HostInit } from "../base/host.ts";
import type { Outbox } from "../base/outbox.ts";
import type { HostId } from "../base/types.ts";
import type { DurableRecord } from "../formats/records.ts";
import type { RegisterValue } from "../formats/registers.ts";
import { pinOf } from "../formats/run-id.ts";
import type { Rules } from "../rules/rules.ts";

/** Decides whose a pin is, and whether it still holds (protocol, step 23). */
export class Pins {
  /** The pin that this machine writes. */
  readonly own: string;
  readonly #self: HostId;
  readonly #rules: Rules["pins"];
  readonly #outbox: Outbox;
  /** For each host, the newest incarnation that `confirm-dead` has covered. Stored: a pin stays in its register. */
  readonly #confirmed: Map<HostId, number>;

  constructor(
    { rules, outbox }: { readonly rules: Rules; readonly outbox: Outbox },
    { host, machine = "" }: Pick<HostInit, "host" | "machine">,
    durable: readonly DurableRecord[],
  ) {
    const stored = durable.find((record) => record.kind === "ended-pins")?.value;
    this.own = pinOf(machine);
    this.#self = host;
    this.#rules = rules.pins;
    this.#outbox = outbox;
    this.#confirmed = new Map(stored?.version === 1 ? stored.hosts : []);
  }

  isOwn(value: RegisterValue | undefined): boolean {
    return value?.owner === this.#self && value.run.pin !== undefined && this.#rules.isOwnPin(value.run.pin, this.own);
  }

  /** Whether another machine may be running the guest, whatever has become of its lease. */
  isElsewhere(value: RegisterValue | undefined): boolean {
    if (value?.run.pin === undefined || value.owner === null || this.isOwn(value)) return false;
    return this.#rules.blocksClaim(!this.isConfirmedDead(value.owner, value.inc));
  }

  isConfirmedDead(host: HostId, inc: number): boolean {
    return this.#rules.isEnded(this.#confirmed.get(host) ?? 0, inc);
  }

  onConfirmedDead(host: HostId, inc: number): void {
    if (inc <= (this.#confirmed.get(host) ?? 0)) return;
    this.#confirmed.set(host, inc);
    this.#persist();
  }

  /** An incarnation that is alive may still run the pinned guests of earlier ones, so the whole confirmation ends. */
  onAlive(host: HostId, inc: number): void {
    if ((this.#confirmed.get(host) ?? 0) >= inc && this.#confirmed.delete(host)) this.#persist();
  }

  #persist(): void {
    this.#outbox.persist({ kind: "ended-pins", value: { version: 1, hosts: [...this.#confirmed] } });
  }
}
