/** libvirt names a guest's UEFI variables after the guest, so all guests that have had one name get one path. */

import type { GuestId } from "@berth/claims";
import { ownVariablesPath, parseXml, withFirmwareAt, writeXml } from "@berth/domain-xml";
import type { RecordStore } from "../record-store.ts";
import { idOf, type StoredRecord } from "../state-record.ts";

/** Gives a returning guest's variables another path if a guest with another name than `name` has theirs by now. */
export function withOwnVariables(
  records: Pick<RecordStore, "withFirmwareAt">,
  record: StoredRecord,
  name: GuestId,
): StoredRecord {
  const id = idOf(record);
  const isTaken = (path: string) => records.withFirmwareAt(path).some((at) => at.guest !== name && idOf(at) !== id);
  const taken = record.firmware.find(({ kind, path, shared }) => kind === "nvram" && !shared && isTaken(path));
  const parse = parseXml(record.xml);
  if (taken === undefined || !parse.ok) return record;
  const path = ownVariablesPath(taken.path, id);
  return {
    ...record,
    xml: writeXml(withFirmwareAt(parse.root, "nvram", path)),
    // The new path then counts as a change that the policy has not made, and so stays.
    ...(record.policy && { policy: { applied: record.xml, ...record.policy } }),
    firmware: record.firmware.map((each) => (each === taken ? { ...each, path } : each)),
  };
}
