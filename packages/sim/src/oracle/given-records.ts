/**
 * The state records of one guest that each host was given, whether or not it kept them. A host may forget a record
 * only with its disk, or with its agent if the record was never written.
 */
import type { StoredRecord } from "@berth/records/state-record";
import type { Machine } from "../host/machine.ts";
import { entryOf } from "../time/map-entry.ts";

export class GivenRecords {
  readonly #byAgent = new Map<object, StoredRecord[]>();
  readonly #byDisk = new Map<Machine, { readonly record: StoredRecord; readonly atMs: number }[]>();

  received({ agent }: Machine, record: StoredRecord): void {
    if (agent !== undefined) entryOf(this.#byAgent, agent, () => []).push(record);
  }

  written(machine: Machine, record: StoredRecord, atMs: number): void {
    entryOf(this.#byDisk, machine, () => []).push({ record, atMs });
  }

  of(machine: Machine): readonly StoredRecord[] {
    const written = (this.#byDisk.get(machine) ?? []).filter(({ atMs }) => atMs > machine.wipedAtMs);
    const received = machine.agent && this.#byAgent.get(machine.agent);
    return [...written.map(({ record }) => record), ...(received ?? [])];
  }
}
