/** The test guest is a boot sector. It obeys the power button and releases unplugged devices, as a real system does. */
import { diskBytes, sectorBytes } from "../oracle/disks.ts";
import { tpmIndex, tpmIndexTraits, variablesBytes } from "../oracle/firmware.ts";
import { firmwarePorts, markPort } from "../oracle/processes.ts";

/** A guest with UEFI variables has SeaBIOS in the flash memory of OVMF, so that it boots as fast as the others. */
export const firmwareCode = "/usr/share/seabios/bios-256k.bin";
const variablesAddress = 2 ** 32 - 256 * 2 ** 10 - variablesBytes;
const tpmRegisters = { access: 0xfed4_0000, status: 0xfed4_0018, data: 0xfed4_0024 };
const [loadAddress, tpmCommandOffset] = [0x7c00, 0x180];

const port = (number: number) => [0xba, number & 0xff, number >> 8];
const outWord = (number: number, value: number) => [...port(number), 0xb8, value & 0xff, value >> 8, 0xef];

/** Ejects the slots whose removal is requested, on each bus of the hot-plug controller at this port. */
function ejectSlots(base: number): number[] {
  const selectBus = [0x66, 0x0f, 0xb7, 0xc1, 0x48, ...port(base + 16), 0x66, 0xef];
  const body = [...selectBus, ...port(base + 4), 0x66, 0xed, ...port(base + 8), 0x66, 0xef];
  return [0xb9, 32, 0, ...body, 0xe2, 254 - body.length];
}

const littleEndian = (value: number, bytes: number) =>
  Array.from({ length: bytes }, (_, at) => (value >>> (8 * at)) & 0xff);
const bigEndian = (value: number, bytes: number) => littleEndian(value, bytes).reverse();

/** TPM2_NV_DefineSpace for one byte, authorized by the owner's empty password. */
const tpmCommand = [
  ...[0x80, 0x02, ...bigEndian(45, 4), ...bigEndian(0x12a, 4), ...bigEndian(0x4000_0001, 4)],
  ...[...bigEndian(9, 4), ...bigEndian(0x4000_0009, 4), 0, 0, 0, 0, 0],
  ...[0, 0, 0, 14, ...bigEndian(tpmIndex, 4), ...tpmIndexTraits, 0, 0, 0, 1],
];
const tpmNumberOffset = 33;

/** The writes pass through QEMU's devices, so they follow a migration. TCG lets real mode use 32-bit addresses. */
function writeFirmwareOnRequest(): number[] {
  const { low, high, request } = firmwarePorts;
  const command = loadAddress + tpmCommandOffset;
  const toFlash = (value: number) => [0x67, 0xc6, 0x83, ...littleEndian(variablesAddress, 4), value];
  const store = (address: number, value: number) => [0x67, 0xc6, 0x05, ...littleEndian(address, 4), value];
  const body = [
    ...[0xe4, high, 0x88, 0xc4, 0xe4, low, 0x66, 0x0f, 0xb7, 0xd8], // ebx = ax = the number
    ...[0x10, 1, 0xff].flatMap(toFlash), // program one byte, and return to reading
    ...[0x86, 0xc4, 0xa3, ...littleEndian(command + tpmNumberOffset, 2)], // put the number into the command
    ...[...store(tpmRegisters.access, 2), ...store(tpmRegisters.status, 0x40)], // claim the TPM, and make it ready
    ...[0xbe, ...littleEndian(command, 2), 0xb9, tpmCommand.length, 0, 0xfc],
    ...[0xac, 0x67, 0xa2, ...littleEndian(tpmRegisters.data, 4), 0xe2, 0xf7], // send each byte
    ...store(tpmRegisters.status, 0x20), // execute
    ...[0x67, 0xf6, 0x05, ...littleEndian(tpmRegisters.status, 4), 0x10, 0x74, 0xf6], // wait for the response
    ...[0xb0, 0, 0xe6, request],
  ];
  return [0xe4, request, 0x84, 0xc0, 0x74, body.length, ...body];
}

function bootSector(): number[] {
  const enablePowerButton = outWord(0x602, 0x100);
  const powerOff = outWord(0x604, 0x2000);
  const eachTick = [
    ...[0xfb, 0xf4], // sti; hlt
    ...[...port(0x600), 0xed, 0xf6, 0xc4, 1, 0x74, powerOff.length, ...powerOff], // if the button was pressed
    ...[...ejectSlots(0xae00), ...ejectSlots(0xcc0)], // the machine types pc and q35
    ...writeFirmwareOnRequest(),
  ];
  const repeat = [0xe9, ...littleEndian(-3 - eachTick.length, 2)];
  return [...enablePowerButton, 0xb0, 2, 0xe6, markPort, ...eachTick, ...repeat];
}

/** Returns a bootable raw image that contains one write. */
export function guestImage(write: number): Buffer {
  const image = Buffer.alloc(diskBytes);
  image.set(bootSector());
  image.set(tpmCommand, tpmCommandOffset);
  image.writeUInt16BE(0x55aa, 510);
  return image.fill(1, write * sectorBytes, (write + 1) * sectorBytes);
}
