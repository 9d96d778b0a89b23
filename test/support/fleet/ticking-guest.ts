/**
 * A guest that proves its own execution. Its ROM of about 60 bytes programs the timer to interrupt 50 times a second
 * and writes one byte (a tick) to the serial port on each interrupt. The port is connected to a Unix socket of the
 * recorder. No other program has to be queried, so none can add delay: no ticks means no execution, and a closed socket
 * means no process.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { tinyGuestType } from "../tiny-guest.ts";
import { writingRom } from "./writing-rom.ts";

export const tickMs = 20;

/** The 8254 timer counts at 1,193,182 Hz. */
const divisor = Math.round((1_193_182 * tickMs) / 1000);
const romBytes = 64 * 1024;
const codeOffset = 0xf000;
const handlerOffset = 0xf080;
/** The x86 reset vector is 16 bytes below the top of the address space, where the end of the ROM is mapped. */
const resetOffset = 0xfff0;

function word(value: number): readonly [number, number] {
  return [value & 0xff, value >> 8];
}

/** mov al, value; out port, al */
function out(port: number, value: number): readonly number[] {
  return [0xb0, value, 0xe6, port];
}

/**
 * Code that lets 8259 interrupts through the local APIC, which masks them after reset. Under emulation, LINT0 is set to
 * ExtINT by a store to 0xfee00350, which real CPUs would not allow in real mode. Under KVM the APIC is disabled instead
 * (bit 11 of MSR 0x1b), which the emulation ignores.
 */
const passInterrupts = {
  qemu: [0x66, 0x67, 0xc7, 0x05, 0x50, 0x03, 0xe0, 0xfe, 0x00, 0x07, 0x00, 0x00], // mov dword [0xfee00350], 0x700
  kvm: [0x66, 0xb9, 0x1b, 0, 0, 0, 0x0f, 0x32, 0x80, 0xe4, 0xf7, 0x0f, 0x30], // mov ecx, 0x1b; rdmsr; and ah, 0xf7; wrmsr
} as const;

/** Builds the ROM, which runs in real mode with one interrupt handler and no firmware. */
export function tickingRom(type: "kvm" | "qemu"): Buffer {
  const rom = Buffer.alloc(romBytes, 0x90);
  const [divisorLow, divisorHigh] = word(divisor);
  rom.set(
    [
      ...[0x31, 0xc0, 0x8e, 0xd8, 0x8e, 0xd0, 0xbc, 0x00, 0x70], // xor ax, ax; mov ds, ax; mov ss, ax; mov sp, 0x7000
      ...passInterrupts[type],
      ...[0xc7, 0x06, 0x20, 0x00, ...word(handlerOffset)], // vector of interrupt 8: offset
      ...[0xc7, 0x06, 0x22, 0x00, ...word(0xf000)], // vector of interrupt 8: segment
      ...[...out(0x20, 0x11), ...out(0x21, 0x08), ...out(0x21, 0x04), ...out(0x21, 0x01)], // 8259 setup, base vector 8
      ...out(0x21, 0xfe), // unmask only the timer
      ...[...out(0x43, 0x34), ...out(0x40, divisorLow), ...out(0x40, divisorHigh)], // timer 0, rate generator
      ...[0xfb, 0xf4, 0xeb, 0xfd], // sti; hlt; jmp to hlt
    ],
    codeOffset,
  );
  // mov dx, 0x3f8; mov al, '.'; out dx, al; end of interrupt; iret
  rom.set([0xba, 0xf8, 0x03, 0xb0, 0x2e, 0xee, ...out(0x20, 0x20), 0xcf], handlerOffset);
  rom.set([0xfa, 0xea, ...word(codeOffset), ...word(0xf000)], resetOffset); // cli; jmp far f000:code
  return rom;
}

/** Writes a ROM to a location that all hosts see, and returns its path. */
export function romFile(name: string, rom: Buffer): string {
  const directory = join(tmpdir(), "berth-tiny-guest");
  const file = join(directory, `${name}.rom`);
  if (existsSync(file) && readFileSync(file).equals(rom)) return file;
  mkdirSync(directory, { recursive: true });
  // Write atomically, because a guest of another test may be starting from this file.
  const draft = join(directory, `${name}-${process.pid}.rom`);
  writeFileSync(draft, rom);
  renameSync(draft, file);
  return file;
}

/** Directory inside each host that holds the recorder's sockets for that host. */
export const ticksFolder = "/run/ticks";

export interface TickingGuestInit {
  readonly name: string;
  readonly uuid: string;
  /** Elements put into `<devices>`, such as an interface. @default none */
  readonly devices?: string;
  /** Whether the guest also writes to its first IDE disk, which `devices` must define. @default false */
  readonly writes?: boolean;
}

/**
 * Returns the domain XML, which is identical on every host. It has no disk unless the test adds one, so that QEMU's
 * image locks cannot mask a second copy. It uses single quotes, so that it can be embedded in a policy.
 */
export function tickingGuestXml(init: TickingGuestInit): string {
  const type = tinyGuestType();
  const ticking = tickingRom(type);
  const rom =
    init.writes === true ? romFile(`writing-${type}`, writingRom(ticking)) : romFile(`ticking-${type}`, ticking);
  return [
    `<domain type='${type}'>`,
    `<name>${init.name}</name><uuid>${init.uuid}</uuid>`,
    "<memory unit='MiB'>16</memory><vcpu>1</vcpu>",
    `<os><type arch='x86_64' machine='pc'>hvm</type><loader readonly='yes' type='rom'>${rom}</loader></os>`,
    "<on_poweroff>destroy</on_poweroff><on_reboot>restart</on_reboot><on_crash>destroy</on_crash>",
    "<devices><emulator>/usr/bin/qemu-system-x86_64</emulator>",
    "<controller type='usb' model='none'/><memballoon model='none'/>",
    `<serial type='unix'><source mode='connect' path='${ticksFolder}/${init.name}'/><target port='0'/></serial>`,
    `${init.devices ?? ""}</devices></domain>`,
  ].join("");
}
