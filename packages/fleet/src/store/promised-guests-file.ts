/**
 * Path of the file that lists the guests promised by the active policy. libvirt's hook reads it while the agent is
 * unavailable, so that it refuses to start any promised guest, not only owned ones, even after a reboot at which the
 * agent does not start.
 */
import { join } from "node:path";
import type { GuestId } from "@berth/claims";
import { type GuestNamesReading, readGuestNames, writeGuestNames } from "@berth/dead-man/guest-names-file";

/** Begins the entry for a UUID. Earlier releases take it for a name, which no guest can have because of the slash. */
const uuidPrefix = "v1/uuid/";

export function promisedGuestsPath(stateDir: string): string {
  return join(stateDir, "promised-guests");
}

/** File system errors propagate. */
export function writePromisedGuests(stateDir: string, guests: readonly GuestId[], uuids: readonly string[] = []): void {
  writeGuestNames(promisedGuestsPath(stateDir), [...guests, ...uuids.map((uuid) => uuidPrefix + uuid)]);
}

/** Never throws. */
export function readPromisedGuests(stateDir: string): GuestNamesReading {
  const reading = readGuestNames(promisedGuestsPath(stateDir));
  return reading.kind === "known"
    ? { ...reading, guests: reading.guests.filter((entry) => !entry.startsWith(uuidPrefix)) }
    : reading;
}

/** Never throws. False for a damaged file, which {@link readPromisedGuests} reports. */
export function isPromisedUuid(stateDir: string, uuid: string): boolean {
  const reading = readGuestNames(promisedGuestsPath(stateDir));
  return reading.kind === "known" && reading.guests.includes(uuidPrefix + uuid);
}
