/**
 * Path of a small file that lists the guests that this host owns. The dead-man can read it while the agent has the
 * store open. It matters after a reboot: the dead-man's feed is lost with the tmpfs, but a guest that something started
 * before the agent must still be stopped.
 */
import { join } from "node:path";
import { type GuestNamesReading, readGuestNames } from "./guest-names-file.ts";

export function ownedGuestsPath(stateDir: string): string {
  return join(stateDir, "owned-guests");
}

/** Never throws, so that the dead-man can continue without the list. */
export function readOwnedGuests(path: string): GuestNamesReading {
  return readGuestNames(path);
}
