/** For the dead-man, the process shows whether a guest exists, and libvirt whether it is paused. */
import type { DeadManObservation, GuestId, ProcessIdentity } from "@berth/claims";
import type { TrackedGuest } from "../fence-driver.ts";
import { findGuestProcesses, guestProcess, hasEnded, type ProcessPaths } from "./guest-process.ts";
import type { DomainReading } from "./libvirt-power.ts";

/** If libvirt did not respond in time (`domains` is undefined), guests with a process are `unknown`, the rest off. */
export function pollGuests(
  guests: readonly TrackedGuest[],
  domains: readonly DomainReading[] | undefined,
  paths: ProcessPaths = {},
): readonly DeadManObservation[] {
  const live = new Map(guests.flatMap((guest) => liveEntry(guest, paths)));
  if (domains === undefined) {
    const missing = guests.filter(({ guest }) => !live.has(guest));
    try {
      for (const [guest, process] of findGuestProcesses(missing)) live.set(guest, process);
    } catch {
      return guests.map(({ guest }) => ({ guest, state: "unknown" }));
    }
  }
  return guests.map((guest) => observe(guest, live.get(guest.guest), domains));
}

function liveEntry(guest: TrackedGuest, paths: ProcessPaths): [GuestId, ProcessIdentity][] {
  const { process: known } = guest;
  const process = known !== undefined && !hasEnded(known) ? known : guestProcess(guest, paths);
  return process === undefined ? [] : [[guest.guest, process]];
}

function observe(
  { guest, uuid }: TrackedGuest,
  process: ProcessIdentity | undefined,
  domains: readonly DomainReading[] | undefined,
): DeadManObservation {
  const domain = domains?.find((d) => (uuid === "" ? d.name === guest : d.uuid === uuid));
  // Guests of drivers other than QEMU have no process, so only libvirt's state counts.
  const state = domain?.state ?? (process === undefined ? "off" : "unknown");
  return process === undefined ? { guest, state } : { guest, state, process };
}
