import { type GuestId, isRecordCurrent, type StateVersion, versionUnder } from "@berth/claims";
import { idOf } from "../state-record.ts";
import { guestsNamed, type KnownPorts } from "./known-guests.ts";

/**
 * Whether this host has the record that a guest's register names. The first claim under a new name may name the record
 * of the former one instead, if another guest has had that since.
 */
export function hasRequiredRecord(ports: KnownPorts, guest: GuestId, required: StateVersion | undefined): boolean {
  const held = ports.records.get(guest);
  if (isRecordCurrent(held, required)) return true;
  if (held === undefined || required === undefined) return false;
  return ports.records.withUuid(held.uuid).some((other) => {
    if (versionUnder(other.guest, required).host !== required.host || !isRecordCurrent(other, required)) return false;
    const last = guestsNamed(ports, other.guest).find(({ id }) => id === idOf(held));
    return last !== undefined && isRecordCurrent(held, last);
  });
}
