import { formerNameIn, type GuestId, isRecordCurrent, type StateVersion } from "@berth/claims";
import { idOf, type StateRecord } from "../state-record.ts";
import { guestsNamed } from "./known-guests.ts";
import { type MeaningPorts, meantRecord } from "./promise-meaning.ts";

/**
 * Whether this host has the record that a guest's register names. After a rename, the register names the last record
 * of the former name. That says which version of the guest's own is its last, even if it is another guest's.
 */
export function hasRequiredRecord(ports: MeaningPorts, guest: GuestId, required: StateVersion | undefined): boolean {
  const former = formerNameIn(required);
  const isCurrent = isRecordCurrent(ports.records.get(guest), required);
  if (former === undefined || (former.alsoOwn && !isCurrent)) return isCurrent;
  const own = meantRecord(ports, guest);
  const original = ports.records.guests
    .filter(former.matches)
    .map((name) => ports.records.get(name))
    .find((record) => isRecordCurrent(record, former.version));
  if (own === undefined) return original !== undefined;
  if (original === undefined) return isRecordCurrent(own, former.version) && !mayBeRaised(own);
  const last = guestsNamed(ports, original.guest).find(({ id }) => id === idOf(own));
  return isRecordCurrent(own, last) && !isOutdatedCopy(own, original);
}

/** A copy that has replaced another guest's record has a version above that one's, whatever its age. */
function mayBeRaised({ extension }: StateRecord): boolean {
  return extension?.renamedFrom !== undefined && extension.formerUuids !== undefined;
}

/** A host that has missed the guest's last run takes itself for its home, and raises the record of an earlier one. */
function isOutdatedCopy(copy: StateRecord, original: StateRecord): boolean {
  return copy.extension?.renamedFrom === original.guest && idOf(copy) === idOf(original) && copy.host !== original.host;
}
