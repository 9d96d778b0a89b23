/**
 * Checks the name, UUID and disks of a guest that this host's policy does not name: it may be another guest under a
 * new name, or one that only other hosts know.
 */

import type { GossipEntry, GuestId, HostId, PromisedGuest } from "@berth/claims";
import { childNamed, guestDisks, normalUuid, parseXml, textOf } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { classifyDisk, type DiskHost } from "@berth/storage";

export interface StartIdentity {
  readonly uuid: string | undefined;
  /** Names of the disks that it would write on alone. */
  readonly disks: readonly string[];
}

/** Where the answer comes from: this agent's memory alone. */
export interface IdentityQuestion extends StartIdentity {
  readonly guest: GuestId;
  readonly self: HostId;
  /** Guests that policy names, wherever they may run. */
  readonly promised: readonly PromisedGuest[];
  /** The owner of a guest that policy names; undefined where it has none. */
  readonly ownerOf: (guest: GuestId) => HostId | undefined;
  /** The guests that all hosts report. */
  readonly gossip: readonly GossipEntry[];
}

/** Reads libvirt's XML of the start; nothing where it is none. */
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

/** Why the start would be a second copy of what another host owns, in one sentence; undefined where it would not. */
export function identityConflict(question: IdentityQuestion): string | undefined {
  return conflictByPolicy(question) ?? conflictByGossip(question);
}

function conflictByPolicy({ guest, self, uuid, disks, promised, ownerOf }: IdentityQuestion): string | undefined {
  const own = new Set(disks);
  for (const other of promised) {
    if (other.guest === guest) continue;
    const what = other.uuid === uuid ? "UUID" : other.disks?.some((disk) => own.has(disk)) ? "disk" : undefined;
    const owner = what === undefined ? undefined : ownerOf(other.guest);
    if (what !== undefined && owner !== undefined && owner !== self) return sentence(guest, what, other.guest, owner);
  }
  return undefined;
}

/** The newest claim of each guest counts: a partitioned host may report an older one. */
function conflictByGossip({ guest, self, uuid, gossip }: IdentityQuestion): string | undefined {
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
