/** Keeps a guest off whose promise means another guest than the name's record does. */
import type { GuestId } from "@berth/claims";
import { guestWord } from "@berth/model";
import { wasUsed } from "../identity/displaced-guests.ts";
import type { Meaning } from "../identity/promise-meaning.ts";

/** @param isForecast a start would first copy the guest's record to this name, if this host has it */
export function identityObstacle(guest: GuestId, meaning: Meaning, isForecast: boolean): string | undefined {
  if (meaning.is !== "known") return meaning.is === "refused" ? meaning.why : undefined;
  const { name, host, disks, record, summary } = meaning.guest;
  const remedy = `\`berth accept-data ${guestWord(guest)}\` starts it from its promise`;
  if (summary && wasUsed(summary))
    return `a later guest of its name has used files of it since it last wrote ${disks.join(", ")}; ${remedy}`;
  if (record === undefined)
    return `another guest has had its name since it last wrote ${disks.join(", ")}, and its record is on ${host}; ${remedy}`;
  if (isForecast) return undefined;
  return `it was renamed from ${name}, and that guest's last record has not reached this host from ${host}`;
}
