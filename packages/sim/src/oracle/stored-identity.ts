import type { DurableRecord, VoterId } from "@berth/claims";
import type { Machine } from "../host/machine.ts";

/** Returns the incarnation on a machine's disk, or 0 if there is none. */
export function incarnationOf(machine: Machine): number {
  const record = machine.disk.records.get("identity") as DurableRecord | undefined;
  return record?.kind === "identity" ? record.value.inc : 0;
}

/** Returns the voter id on a machine's disk. */
export function voterOf(machine: Machine): VoterId | undefined {
  const record = machine.disk.records.get("voter-disk") as DurableRecord | undefined;
  return record?.kind === "voter-disk" ? record.value.voter : undefined;
}
