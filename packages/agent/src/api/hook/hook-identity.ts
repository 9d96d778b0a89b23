/** A guest that this host's policy does not name may be a renamed guest, or one that only other hosts know. */

import type { GossipEntry, GuestId, HostId, PromisedGuest } from "@berth/claims";
import { childNamed, guestDisks, normalUuid, parseXml, textOf } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { classifyDisk, type DiskHost } from "@berth/storage";

export interface StartIdentity {
  readonly uuid: string | undefined;
  /** Identities of the disks to which the guest needs exclusive write access. */
  readonly disks: readonly string[];
}

export interface IdentityCheck extends StartIdentity {
  readonly guest: GuestId;
  readonly self: HostId;
  readonly promised: readonly PromisedGuest[];
  /** Returns the owner of a guest that policy names, or undefined if the guest has no owner. */
  readonly ownerOf: (guest: GuestId) => HostId | undefined;
  readonly gossip: readonly GossipEntry[];
}

/** Both fields are empty if the XML cannot be parsed. */
export function startIdentity(xml: string, host: DiskHost): StartIdentity {
  const parse = parseXml(xml);
  if (!parse.ok) return { uuid: undefined, disks: [] };
  const uuid = childNamed(parse.root, "uuid");
  const disks = guestDisks(parse.root).filter(({ exclusive }) => exclusive);
  return {
    uuid: uuid === undefined ? undefined : normalUuid(textOf(uuid)),
    disks: disks.flatMap((disk) => classifyDisk(disk, host).identity ?? []),
  };
}

/** Returns a one-sentence reason if the start could duplicate a guest of the fleet, otherwise undefined. */
export function identityConflict(check: IdentityCheck): string | undefined {
  return conflictByPolicy(check) ?? conflictByGossip(check) ?? conflictByRename(check);
}

/** No lease covers a domain that policy does not name, so not even the owner may run a guest under another name. */
function conflictByRename({ guest, uuid, promised }: IdentityCheck): string | undefined {
  const original = promised.find((other) => other.uuid === uuid && other.wanted !== "down")?.guest;
  if (original === undefined || promised.some((other) => other.guest === guest)) return undefined;
  return `${guest} has the UUID of ${original}, which Berth may start on another host: rename it in the policy too`;
}

function conflictByPolicy({ guest, self, uuid, disks, promised, ownerOf }: IdentityCheck): string | undefined {
  const own = new Set(disks);
  for (const other of promised) {
    if (other.guest === guest) continue;
    const what = other.uuid === uuid ? "UUID" : other.disks?.some((disk) => own.has(disk)) ? "disk" : undefined;
    const owner = what === undefined ? undefined : ownerOf(other.guest);
    if (what !== undefined && owner !== undefined && owner !== self) return sentence(guest, what, other.guest, owner);
  }
  return undefined;
}

/** Only each guest's newest claim counts, because a partitioned host may advertise an older one. */
function conflictByGossip({ guest, self, uuid, gossip }: IdentityCheck): string | undefined {
  const newest = new Map<GuestId, Extract<GossipEntry["body"], { readonly kind: "guest" }>>();
  for (const { body } of gossip) {
    if (body?.kind !== "guest" || (body.guest !== guest && body.uuid !== uuid)) continue;
    if (body.epoch > (newest.get(body.guest)?.epoch ?? 0)) newest.set(body.guest, body);
  }
  for (const { guest: other, owner } of newest.values()) {
    if (owner === null || owner === self) continue;
    if (other !== guest) return sentence(guest, "UUID", other, owner);
    return `${guest} is owned by ${owner}, not by ${self}: start it there, or move it here with \`berth move ${guestWord(guest)} --to ${self}\``;
  }
  return undefined;
}

function sentence(guest: GuestId, what: string, other: GuestId, owner: HostId): string {
  return `${guest} has the ${what} of ${other}, which ${owner} owns: change it, or stop ${other} first`;
}
