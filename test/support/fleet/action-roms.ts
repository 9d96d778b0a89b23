/** Variants of the ticking guest that perform one additional action some time after they start. */

import { tinyGuestType } from "../tiny-guest.ts";
import { romFile, tickingRom, tickMs } from "./ticking-guest.ts";

/** sti; hlt; jmp to hlt */
const idle = [0xfb, 0xf4, 0xeb, 0xfd];
const actionOffset = 0xf100;

const word = (value: number) => [value & 0xff, (value >> 8) & 0xff];
const dword = (value: number) => [...word(value), ...word(value >>> 16)];
/** mov dx, port; mov eax, value; out dx, al or ax or eax */
const out = (port: number, value: number, bytes: 1 | 2 | 4) => [
  0xba,
  ...word(port),
  0x66,
  0xb8,
  ...dword(value),
  ...{ 1: [0xee], 2: [0xef], 4: [0x66, 0xef] }[bytes],
];
/** mov dword [address], value */
const store = (address: number, value: number) => [0x66, 0xc7, 0x06, ...word(address), ...dword(value)];

function actionRom(name: string, afterMs: number, code: readonly number[]): string {
  const rom = tickingRom(tinyGuestType());
  const at = rom.indexOf(Buffer.from(idle));
  rom.set([0xe9, ...word(actionOffset - at - idle.length)], at + 1); // jmp near
  // mov cx, ticks; hlt; loop to hlt; cli
  rom.set([0xb9, ...word(afterMs / tickMs), 0xf4, 0xe2, 0xfd, 0xfa, ...code, ...idle], actionOffset);
  return romFile(`${name}-${tinyGuestType()}`, rom);
}

/** A guest that reports a kernel panic to the hypervisor. */
export const panicking = {
  devices: "<panic model='isa'/>",
  rom: () => actionRom("panicking", 1_000, out(0x505, 1, 1)),
};

/** A guest that opens the guest agent's port, as qemu-ga does, through virtio's legacy registers. */
export const withAgent = {
  afterMs: 5_000,
  devices:
    "<controller type='virtio-serial' index='0'><address type='pci' bus='0' slot='5' function='0'/></controller>" +
    "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>",
  rom: (): string =>
    actionRom("agent", withAgent.afterMs, [
      ...[...out(0xcf8, 0x8000_2810, 4), ...out(0xcfc, 0xc001, 4)], // map the registers of slot 5 at 0xc000
      ...[...out(0xcf8, 0x8000_2804, 4), ...out(0xcfc, 5, 2)], // enable I/O and bus mastering
      ...[...out(0xc004, 2, 4), ...out(0xc00e, 3, 2), ...out(0xc008, 1, 4)], // select multiport; put the control queue at 0x1000
      ...[...store(0x600, 1), ...store(0x604, 0x1_0006)], // control message: port 1 is open
      ...[...store(0x1000, 0x600), ...store(0x1008, 8), ...store(0x1200, 0x1_0000)], // make its descriptor available
      ...[...out(0xc012, 7, 1), ...out(0xc010, 3, 2)], // set DRIVER_OK and notify the queue
    ]),
};

/** A guest that sets its watchdog to 2 s and never feeds it. */
export const watchdogged = {
  devices: "<watchdog model='ib700' action='reset'/>",
  rom: () => actionRom("watchdogged", 1_000, out(0x443, 14, 1)),
};
