/**
 * Resource claims: a claim also takes one register for the guest's UUID and one for each of its exclusive disks
 * (protocol, step 13).
 *
 * Such a register names a guest and a run, and is valid while that guest's register names the same run. So it is taken
 * in the ballot of the claim and needs no release of its own. A claimant that finds another guest there reads that
 * guest's register under its own ballot, which also prevents a pending claim of that guest from being chosen.
 */
import type { ClaimValue, GuestId, PromisedGuest } from "../base/types.ts";

/** The name of a resource's register. It contains a slash, which libvirt forbids in guest names. */
export type ResourceId = string;

/** A guest and its resource claims must fit into one message. Only the storage's own locks protect further disks. */
const resourcesMax = 31;

export function resourcesOf({ uuid, disks = [] }: Pick<PromisedGuest, "uuid" | "disks">): readonly ResourceId[] {
  const resources = [...(uuid === "" ? [] : [`uuid/${uuid}`]), ...disks.map((disk) => `disk/${disk}`)];
  return [...new Set(resources)].slice(0, resourcesMax);
}

export interface ResourceHolder {
  readonly guest: GuestId;
  readonly runId: string;
}

/** Encodes the holder as the `runId` of a resource's register. */
export function heldBy({ guest, runId }: ResourceHolder): string {
  return `${runId}\n${guest}`;
}

/** Decodes {@link heldBy}; undefined if the resource was never claimed. */
export function resourceHolder(value: ClaimValue | undefined): ResourceHolder | undefined {
  const cut = value?.runId.indexOf("\n") ?? -1;
  return value === undefined || cut < 0
    ? undefined
    : { runId: value.runId.slice(0, cut), guest: value.runId.slice(cut + 1) };
}

export function isUuid(resource: ResourceId): boolean {
  return resource.startsWith("uuid/");
}

export function resourceText(resource: ResourceId): string {
  return isUuid(resource) ? `its UUID ${resource.slice("uuid/".length)}` : "one of its writable disks";
}
