import { type FoundDisk, type FoundFirmware, isSameDisk } from "../disks.ts";
import type { RecordedFirmware } from "../state-record.ts";

export const firmwareNames = { nvram: "UEFI variables", tpm: "TPM state" } as const;

/** Whether this host has the file that the record was read from. That file is at least as new as the record. */
export function hasOriginal(recorded: RecordedFirmware, here: FoundDisk | undefined): boolean {
  return here !== undefined && here.status.is !== "missing" && isSameDisk(recorded, here);
}

export function canInstall(recorded: RecordedFirmware, here: FoundFirmware | undefined): boolean {
  return recorded.files !== undefined && here?.shared === false && here.readOnlyDirectory === undefined;
}
