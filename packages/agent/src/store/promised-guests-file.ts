/**
 * Path of the file that lists the guests promised by the active policy. libvirt's hook reads it while the agent is
 * unavailable, so that it refuses to start any promised guest, not only owned ones, even after a reboot at which the
 * agent does not start.
 */
import { join } from "node:path";
import type { GuestId } from "@berth/claims";
import { type GuestNamesReading, readGuestNames, writeGuestNames } from "./guest-names-file.ts";

export function promisedGuestsPath(stateDir: string): string {
  return join(stateDir, "promised-guests");
}

/** File system errors propagate. */
export function writePromisedGuests(stateDir: string, guests: readonly GuestId[]): void {
  writeGuestNames(promisedGuestsPath(stateDir), guests);
}

/** Never throws. */
export function readPromisedGuests(stateDir: string): GuestNamesReading {
  return readGuestNames(promisedGuestsPath(stateDir));
}
