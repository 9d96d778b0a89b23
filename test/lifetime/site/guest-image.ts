/** The test guest is a boot sector. It obeys the power button and releases unplugged devices, as a real system does. */
import { diskBytes, sectorBytes } from "../oracle/disks.ts";
import { markPort } from "../oracle/processes.ts";

const port = (number: number) => [0xba, number & 0xff, number >> 8];
const outWord = (number: number, value: number) => [...port(number), 0xb8, value & 0xff, value >> 8, 0xef];

/** Ejects the slots whose removal is requested, on each bus of the hot-plug controller at this port. */
function ejectSlots(base: number): number[] {
  const selectBus = [0x66, 0x0f, 0xb7, 0xc1, 0x48, ...port(base + 16), 0x66, 0xef];
  const body = [...selectBus, ...port(base + 4), 0x66, 0xed, ...port(base + 8), 0x66, 0xef];
  return [0xb9, 32, 0, ...body, 0xe2, 254 - body.length];
}

function bootSector(): number[] {
  const enablePowerButton = outWord(0x602, 0x100);
  const powerOff = outWord(0x604, 0x2000);
  const eachTick = [
    ...[0xfb, 0xf4], // sti; hlt
    ...[...port(0x600), 0xed, 0xf6, 0xc4, 1, 0x74, powerOff.length, ...powerOff], // if the button was pressed
    ...[...ejectSlots(0xae00), ...ejectSlots(0xcc0)], // the machine types pc and q35
  ];
  return [...enablePowerButton, 0xb0, 2, 0xe6, markPort, ...eachTick, 0xeb, 254 - eachTick.length];
}

/** Returns a bootable raw image that contains one write. */
export function guestImage(write: number): Buffer {
  const image = Buffer.alloc(diskBytes);
  image.set(bootSector());
  image.writeUInt16BE(0x55aa, 510);
  return image.fill(1, write * sectorBytes, (write + 1) * sectorBytes);
}
