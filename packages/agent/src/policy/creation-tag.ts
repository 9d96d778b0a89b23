import { hash } from "node:crypto";
import type { MemberDocument } from "@berth/p2p/member-document";

export const creationTagName = "berth_created";

/**
 * Returns the `meta` tag by which `berth new` and `berth clone` state that no host ran the guest before this fleet did.
 * It is valid only for this name and this fleet, because a promise may be copied to an existing guest, and a policy
 * may outlive its fleet. The value begins with the format's version.
 */
export function creationTag(guest: string, { fleetKey, rotations }: MemberDocument): string {
  const firstKey = rotations[0]?.from ?? fleetKey;
  return `${creationTagName}=1.${hash("sha256", `${firstKey} ${guest}`).slice(0, 12)}`;
}
