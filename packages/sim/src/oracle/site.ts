import type { DurableRecord } from "@berth/claims";
import { decodeSubject } from "@berth/claims";
import type { HypervisorRequest } from "../host/hypervisor.ts";
import type { Machine } from "../host/machine.ts";
import type { ObservedFleet } from "./observed-fleet.ts";

/** A host claims its guests about half a second after its boot. */
const unseenMs = 1_000;
/** A voter that has booted grants no lease for at most this long. */
const quarantineMaxMs = 30_000;

/** Checks that a site goes down cleanly and in order, and that one host at a time has the maintenance slot. */
export class SiteOracle {
  readonly #fleet: ObservedFleet;
  /** Until when each host's disk has had an order to shut the fleet down. */
  readonly #orderedUntilMs = new Map<Machine, number>();
  /** The boots that began too late for a host that was powering off to see them, and to leave them a long lease. */
  readonly #unseenBoots = new Set<string>();
  #slot: { readonly host: string; readonly untilMs: number } | undefined;

  constructor(fleet: ObservedFleet) {
    this.#fleet = fleet;
  }

  written(machine: Machine, record: DurableRecord): void {
    if (record.kind !== "holds") return;
    const { nowMs } = this.#fleet.queue;
    if (
      record.value.some(
        ({ subject, remainingMs }) => decodeSubject(subject).kind === "fleet-shutdown" && remainingMs > 0,
      )
    )
      this.#orderedUntilMs.set(machine, Number.POSITIVE_INFINITY);
    else if (this.wasOrdered(machine, nowMs)) this.#orderedUntilMs.set(machine, nowMs);
  }

  wasOrdered(machine: Machine, sinceMs: number): boolean {
    return (this.#orderedUntilMs.get(machine) ?? Number.NEGATIVE_INFINITY) >= sinceMs;
  }

  requested(machine: Machine, request: HypervisorRequest, guest: string): void {
    const { spec, oracle, queue } = this.#fleet;
    const process = machine.hypervisor.processes.get(guest);
    if (spec.isOrderly !== true || process === undefined || process.executions === 0) return;
    if (request === "suspend" && this.#unseenBoots.has(machine.bootId) && machine.upMs < quarantineMaxMs) return;
    if (request === "suspend" || request === "destroy" || request === "kill")
      oracle.report("UNCLEAN_SHUTDOWN", `${request} of ${guest} on ${machine.name}`);
    if (request !== "shutdown" || !this.wasOrdered(machine, queue.nowMs)) return;
    for (const { name, promise } of spec.guests)
      if (promise?.after?.includes(guest) && oracle.executions.copiesOf(name).length > 0)
        oracle.report("STOPPED_OUT_OF_ORDER", `${guest} shuts down while ${name} runs`);
  }

  poweredOff({ hypervisor, name }: Machine): void {
    if (this.#fleet.spec.isOrderly !== true) return;
    for (const { powered, upMs, bootId } of this.#fleet.machines)
      if (powered && upMs < unseenMs) this.#unseenBoots.add(bootId);
    for (const { guest, executions } of hypervisor.processes.values())
      if (executions > 0) this.#fleet.oracle.report("UNCLEAN_SHUTDOWN", `${name} powers off with ${guest}`);
  }

  tookSlot({ name: host }: Machine, untilMs: number): void {
    const { oracle, queue } = this.#fleet;
    if (this.#slot !== undefined && queue.nowMs < this.#slot.untilMs)
      oracle.report("SLOT_SHARED", `${host} has the maintenance slot while ${this.#slot.host} has it`);
    this.#slot = { host, untilMs };
  }
}
