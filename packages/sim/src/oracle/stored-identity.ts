import { type DurableRecord, type HostId, recordKey, type VoterId } from "@berth/claims";
import type { Machine } from "../host/machine.ts";
import { memoized } from "../time/map-entry.ts";
import { fencedBy } from "./claims.ts";

/** A key that is built anew must be hashed anew, which costs more than the lookup. */
const knownHostKey = memoized((host: HostId) => `voter-host/${host}`);

type Stored<K> = Extract<DurableRecord, { kind: K }>["value"];

export function identityOf(machine: Machine): Stored<"identity"> | undefined {
  const record = machine.disk.records.get("identity") as DurableRecord | undefined;
  return record?.kind === "identity" ? record.value : undefined;
}

export function incarnationOf(machine: Machine): number {
  return identityOf(machine)?.inc ?? 0;
}

/** What a voter's disk records about a host. */
export function knownHost(voter: Machine, host: HostId): Stored<"voter-host"> | undefined {
  const record = voter.disk.records.get(knownHostKey(host)) as DurableRecord | undefined;
  return record?.kind === "voter-host" ? record.value : undefined;
}

/** A voter refuses an incarnation as soon as it begins to write its fence. */
export function refusedIncarnation(voter: Machine, host: HostId): number {
  const record = voter.disk.eventual(knownHostKey(host)) as DurableRecord | undefined;
  return record?.kind === "voter-host" ? fencedBy(record.value) : 0;
}

/** A host that has lost its disk counts its incarnations anew, and a voter may have granted that number before. */
export function hasGrantedToAnother(voter: Machine, machine: Machine): boolean {
  const [known, own] = [knownHost(voter, machine.identity), identityOf(machine)];
  return known !== undefined && known.inc === own?.inc && known.nonce !== own.nonce;
}

export function isReleasing(machine: Machine, guest: string): boolean {
  return machine.disk.eventual(recordKey({ kind: "released", guest, value: null })) !== undefined;
}

export function voterOf(machine: Machine): VoterId | undefined {
  const record = machine.disk.records.get("voter-disk") as DurableRecord | undefined;
  return record?.kind === "voter-disk" ? record.value.voter : undefined;
}

export function storedConfigNumber(machine: Machine): number {
  const record = machine.disk.records.get("config") as DurableRecord | undefined;
  return record?.kind === "config" ? record.value.number : 1;
}
