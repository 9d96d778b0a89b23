/**
 * A guest that writes numbered sectors in the format of `disk-record.ts`, and sends each number to its serial port once
 * the disk has acknowledged the write. It halts while it waits, and retries failed requests. A stalled request is
 * nearly always the write of a new number, which leaves evidence if it lands late.
 */
import { tickingRom } from "../../support/fleet/ticking-guest.ts";

/** A byte, a label, or a one- or two-byte relative offset to a label. */
type Part = number | string | { readonly to: string; readonly bytes: 1 | 2 };

const short = (opcode: number, to: string): Part[] => [opcode, { to, bytes: 1 }];
const call = (to: string): Part[] => [0xe8, { to, bytes: 2 }];
const jump = (to: string): Part[] => [0xe9, { to, bytes: 2 }];
const [jb, jz, jnz] = [0x72, 0x74, 0x75];
/** mov al, value; out port, al */
const out = (port: number, value: number) => [0xb0, value, 0xe6, port];

const timerHandler = 0xf080;
const diskHandler = 0xf0a0;
const mainOffset = 0xf100;
/** A tick is 55 ms, the timer's longest period. */
const ticksPerWrite = 4;

/** The main program. The tick counter is at 0x500, the write buffer at 0x600, and the read buffer at 0x800. */
const main = (host: number): Part[] => [
  ...[0xfa, 0xfc, ...out(0x43, 0x34), ...out(0x40, 0), ...out(0x40, 0)], // cli; cld; slow the timer down
  ...[0xc7, 0x06, 0xd8, 0x01, diskHandler & 0xff, diskHandler >> 8, 0xc7, 0x06, 0xda, 0x01, 0x00, 0xf0], // vector 0x76
  ...[...out(0xa0, 0x11), ...out(0xa1, 0x70), ...out(0xa1, 0x02), ...out(0xa1, 0x01)], // second interrupt controller
  ...[...out(0xa1, 0xbf), ...out(0x21, 0xfa), 0xfb], // unmask the disk; sti
  ...[0xbf, 0x00, 0x06, ...call("readHead")],
  ...[0xc6, 0x06, 0x04, 0x06, host], // sector.host = host
  ...[0x66, 0xa1, 0x00, 0x06, 0x66, 0x40, 0x66, 0xa3, 0x08, 0x06], // sector.first = sector.number + 1
  ...[0x66, 0x31, 0xc0, 0x66, 0xa3, 0x0c, 0x06, ...call("writeHead")], // sector.foreign = 0
  "next",
  ...[0xff, 0x06, 0x00, 0x06, 0x8b, 0x1e, 0x00, 0x06, ...call("write")], // sector.number += 1; write to that sector
  ...[0xbf, 0x00, 0x08, ...call("readHead")],
  ...[0xa1, 0x08, 0x08, 0x2b, 0x06, 0x08, 0x06, 0x8a, 0x1e, 0x04, 0x08, 0x2a, 0x1e, 0x04, 0x06], // compare its boot and host with ours
  ...[0x08, 0xd8, 0x09, 0xc0, ...short(jz, "own"), 0xff, 0x06, 0x0c, 0x06], // if either differs, sector.foreign += 1
  ...["own", ...call("writeHead")],
  ...[0xba, 0xf8, 0x03, 0xa1, 0x00, 0x06, 0xc1, 0xe8, 0x07, 0x0c, 0x80, 0xee], // send 0x80 | number >> 7
  ...[0xa0, 0x00, 0x06, 0x24, 0x7f, 0xee], // send number & 0x7f
  ...[0xc6, 0x06, 0x00, 0x05, 0x00], // ticks = 0
  ...["idle", 0xf4, 0x80, 0x3e, 0x00, 0x05, ticksPerWrite, ...short(jb, "idle"), ...jump("next")],

  ...["readHead", 0x31, 0xdb, 0xb0, 0x20, ...call("command"), ...short(jnz, "readHead")], // read sector 0 to es:di
  ...[0xb2, 0xf0, 0xb9, 0x00, 0x01, 0xf3, 0x6d, 0xc3],
  ...["writeHead", 0x31, 0xdb],
  ...["write", 0xb0, 0x30, ...call("command"), ...short(jnz, "write")], // write 0x600 to sector bx
  ...[0xb2, 0xf0, 0xbe, 0x00, 0x06, 0xb9, 0x00, 0x01, 0xf3, 0x6f, ...call("wait"), ...short(jnz, "write"), 0xc3],
  ...["command", 0x50, 0xba, 0xf2, 0x01, 0xb0, 0x01, 0xee, 0x42, 0x88, 0xd8, 0xee, 0x42, 0x88, 0xf8, 0xee], // issue command al for sector bx
  ...[0x42, 0xb0, 0x00, 0xee, 0x42, 0xb0, 0xe0, 0xee, 0x42, 0x58, 0xee],
  ...["wait", 0xb2, 0xf7, 0xfa, 0xec, 0xa8, 0x80, ...short(jz, "done"), 0xfb, 0xf4, ...jump("wait")], // halt while the drive is busy
  ...["done", 0xfb, 0xa8, 0x01, ...short(jz, "return"), 0xf4, "return", 0xc3], // on an error, wait a tick and return with ZF clear
];

export function acknowledgingRom(type: "kvm" | "qemu", host: number): Buffer {
  const rom = tickingRom(type);
  const idle = rom.indexOf("fbf4ebfd", 0, "hex");
  rom.writeUInt8(0xe9, idle);
  rom.writeUInt16LE(mainOffset - (idle + 3), idle + 1);
  rom.set([0x50, 0xfe, 0x06, 0x00, 0x05, ...out(0x20, 0x20), 0x58, 0xcf], timerHandler); // ticks += 1; end of interrupt
  rom.set([0x50, ...out(0xa0, 0x20), ...out(0x20, 0x20), 0x58, 0xcf], diskHandler);
  rom.set(link(main(host)), mainOffset);
  return rom;
}

function link(parts: readonly Part[]): number[] {
  const labels = new Map<string, number>();
  let size = 0;
  for (const part of parts) {
    if (typeof part === "string") labels.set(part, size);
    else size += typeof part === "number" ? 1 : part.bytes;
  }
  const code: number[] = [];
  for (const part of parts) {
    if (typeof part === "number") code.push(part);
    if (typeof part !== "object") continue;
    const target = labels.get(part.to);
    if (target === undefined) throw new Error(`no label ${part.to}`);
    const distance = target - code.length - part.bytes;
    code.push(...[distance & 0xff, (distance >> 8) & 0xff].slice(0, part.bytes));
  }
  return code;
}
