import type { DurableRecord, VoterId } from "@berth/claims";
import type { Machine } from "../host/machine.ts";

export function incarnationOf(machine: Machine): number {
  const record = machine.disk.records.get("identity") as DurableRecord | undefined;
  return record?.kind === "identity" ? record.value.inc : 0;
}

export function voterOf(machine: Machine): VoterId | undefined {
  const record = machine.disk.records.get("voter-disk") as DurableRecord | undefined;
  return record?.kind === "voter-disk" ? record.value.voter : undefined;
}
