/** What is true of each guest, from processes and from libvirt: the process is the fact, libvirt says if it is paused. */
import type { DeadManObservation, GuestId, ProcessIdentity } from "@berth/claims";
import type { TrackedGuest } from "../fence-driver.ts";
import { findGuestProcesses, guestProcess, hasEnded, type ProcessPaths } from "./guest-process.ts";
import type { DomainReading } from "./libvirt-power.ts";

/**
 * One observation of all guests. `domains` is libvirt's answer, undefined when there was none in time: a guest is then off
 * only if no process of the machine is its, and `unknown` otherwise.
 */
export function pollGuests(
  guests: readonly TrackedGuest[],
  domains: readonly DomainReading[] | undefined,
  places: ProcessPaths = {},
): readonly DeadManObservation[] {
  const living = new Map(guests.flatMap((guest) => livingEntry(guest, places)));
  if (domains === undefined) {
    const missing = guests.filter(({ guest }) => !living.has(guest));
    try {
      for (const [guest, process] of findGuestProcesses(missing)) living.set(guest, process);
    } catch {
      return guests.map(({ guest }) => ({ guest, state: "unknown" }));
    }
  }
  return guests.map((guest) => observe(guest, living.get(guest.guest), domains));
}

function livingEntry(guest: TrackedGuest, places: ProcessPaths): [GuestId, ProcessIdentity][] {
  const { process: known } = guest;
  const process = known !== undefined && !hasEnded(known) ? known : guestProcess(guest, places);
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
