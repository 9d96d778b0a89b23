/**
 * Reads a guest's firmware state. Write number N sets the byte N of the UEFI variables to one, and defines the index
 * `tpmIndex + N` in the TPM's non-volatile memory.
 */
import { existsSync, readFileSync } from "node:fs";

export interface Firmware {
  readonly variables: ReadonlySet<number>;
  readonly tpm: ReadonlySet<number>;
}

export type FirmwareFiles = Readonly<Record<keyof Firmware, string>>;

export const blankFirmware: Firmware = { variables: new Set(), tpm: new Set() };
export const firmwareNames: FirmwareFiles = { variables: "the UEFI variables", tpm: "the TPM state" };
export const variablesBytes = 64 * 2 ** 10;
export const tpmIndex = 0x013e_0000;
/** What follows the index in its public area: SHA-256, and the owner's rights to read and write. */
export const tpmIndexTraits = [0x00, 0x0b, 0x00, 0x02, 0x00, 0x02];

export const writesInFirmware: Readonly<Record<keyof Firmware, (data: Buffer) => Set<number>>> = {
  variables: (data) => new Set([...data.keys()].filter((offset) => data[offset] === 1)),
  tpm(data) {
    const [writes, traits] = [new Set<number>(), Buffer.from(tpmIndexTraits)];
    for (let at = data.indexOf(traits, 4); at >= 0; at = data.indexOf(traits, at + 1))
      if (data.readUInt16BE(at - 4) === tpmIndex >> 16) writes.add(data.readUInt16BE(at - 2));
    return writes;
  },
};

export function readFirmware(files: FirmwareFiles): Firmware {
  const read = (kind: keyof Firmware) =>
    writesInFirmware[kind](existsSync(files[kind]) ? readFileSync(files[kind]) : Buffer.alloc(0));
  return { variables: read("variables"), tpm: read("tpm") };
}
