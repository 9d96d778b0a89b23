/**
 * Resource claims: a claim also takes one register for the guest's UUID and one for each of its exclusive disks
 * (protocol, step 13).
 *
 * Such a register names a guest and a run, and is valid while that guest's register names the same run. So it is taken
 * in the ballot of the claim and needs no release of its own. A claimant that finds another guest there reads that
 * guest's register under its own ballot, which also prevents a pending claim of that guest from being chosen.
 */
import type { DiskRequest } from "../base/disk-request.ts";
import type { PromisedGuest } from "../base/types.ts";

/** The name of a resource's register. It contains a slash, which libvirt forbids in guest names. */
export type ResourceId = string;

/** A guest and its resource claims must fit into one message. Only the storage's own locks protect further disks. */
const resourcesMax = 31;

export function resourcesOf({ uuid, disks = [] }: Pick<PromisedGuest, "uuid" | "disks">): readonly ResourceId[] {
  const resources = [...(uuid === "" ? [] : [`uuid/${uuid}`]), ...disks.map((disk) => `disk/${disk}`)];
  return [...new Set(resources)].slice(0, resourcesMax);
}

export function diskIdentityOf(resource: ResourceId): string | undefined {
  return resource.startsWith("disk/") ? resource.slice("disk/".length) : undefined;
}

export function isRequested(resource: ResourceId, request: DiskRequest | undefined): boolean {
  return request?.identity !== undefined && request.identity === diskIdentityOf(resource);
}

export function isUuid(resource: ResourceId): boolean {
  return resource.startsWith("uuid/");
}

export function isPool(resource: ResourceId): boolean {
  return resource.startsWith("disk/pool-");
}

export function resourceText(resource: ResourceId): string {
  if (isPool(resource)) return "its storage pool";
  return isUuid(resource) ? `its UUID ${resource.slice("uuid/".length)}` : "one of its writable disks";
}
