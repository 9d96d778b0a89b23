import { hash } from "node:crypto";
import type { MemberDocument } from "@berth/p2p/member-document";

export const creationTagName = "berth_created";

/**
 * Returns the `meta` tag by which `berth new` and `berth clone` state that no host ran the guest before this fleet did.
 * It is valid only for this name and this fleet, because a promise may be copied to an existing guest, and a policy
 * may outlive its fleet. The value begins with the format's version.
 */
export function creationTag(guest: string, members: MemberDocument): string {
  return `${creationTagName}=1.${hash("sha256", `${firstKey(members)} ${guest}`).slice(0, 12)}`;
}

/** Identifies the fleet in its volumes. Two fleets may have one name, but not one key. */
export function fleetMark(members: MemberDocument): string {
  return markOfKey(firstKey(members));
}

export function markOfKey(foundingKey: string): string {
  return hash("sha256", foundingKey).slice(0, 32);
}

/** The founding key stays in the member list through every rotation, and returns with a backup. */
export function firstKey({ fleetKey, rotations }: MemberDocument): string {
  return rotations[0]?.from ?? fleetKey;
}
