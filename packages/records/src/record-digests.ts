import { type GuestId, hashText } from "@berth/claims";
import type { StateRecord } from "./state-record.ts";

/** The bucket count and both hashes below are fixed, because they are part of the notice `state-digests`. */
export const bucketCount = 32;

export function bucketOf(guest: GuestId): number {
  return hashText(guest) % bucketCount;
}

/** Adds a record's version to the digest of its bucket, or removes it if it was added before. */
export function toggleInDigests(digests: number[], record: StateRecord | undefined): void {
  if (record === undefined) return;
  const { guest, epoch, serial, host } = record;
  const bucket = bucketOf(guest);
  digests[bucket] = ((digests[bucket] ?? 0) ^ hashText(`${epoch} ${serial} ${host} ${guest}`)) >>> 0;
}
