/** Decides from actual storage connectivity whether a host that lost its storage was right to release a guest. */
import { probePeriodMs } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import { entryOf } from "../time/map-entry.ts";
import type { ObservedFleet } from "./observed-fleet.ts";

/** A peer's report counts for 30 s, and the decision for 3 s more. */
const evidenceMs = 35_000;

export class LostStoreOracle {
  readonly #fleet: ObservedFleet;
  /** For each host: the periods in which it could not reach the storage while another host could. */
  readonly #alone = new Map<Machine, { readonly atMs: number; readonly forMs: number }[]>();
  #sampledMs = 0;

  constructor(fleet: ObservedFleet) {
    this.#fleet = fleet;
  }

  sample(): void {
    const { machines, queue, spec } = this.#fleet;
    if (spec.settings?.storeFailoverMs === undefined) return;
    const span = { atMs: queue.nowMs, forMs: queue.nowMs - this.#sampledMs };
    this.#sampledMs = queue.nowMs;
    const hosts = machines.filter(({ isHypervisor, member }) => isHypervisor && member);
    const cut = hosts.filter(({ storage }) => storage.lostMs !== undefined);
    if (cut.length < hosts.length) for (const machine of cut) entryOf(this.#alone, machine, () => []).push(span);
  }

  /** Allows one probe period of error, because probes do not see the start or end of an outage exactly. */
  justifiesMove(machine: Machine): boolean {
    const { queue, spec } = this.#fleet;
    const afterMs = spec.settings?.storeFailoverMs;
    if (afterMs === undefined) return false;
    const recent = (this.#alone.get(machine) ?? []).filter(({ atMs }) => atMs > queue.nowMs - afterMs - evidenceMs);
    return recent.reduce((sum, { forMs }) => sum + forMs, 0) >= afterMs - probePeriodMs(afterMs);
  }
}
