/** Extends the writing ROM to answer UDP datagrams with the last sequence number that it wrote to disk. */

/** PCI slot of the guest's NE2000 NIC. */
export const cardSlot = 5;
const ports = 0xc000;
/** Addresses in guest memory of the frame buffer and of the last sequence number (`writing-rom.ts`). */
const [frame, lastNumber] = [0xa00, 0x600];
const frameBytes = 60;
/** Offsets in the ROM. */
const [startOffset, handlerOffset, setUpOffset, answerOffset] = [0xf000, 0xf080, 0xf400, 0xf500];

const word = (value: number) => [value & 0xff, (value >> 8) & 0xff];
/** mov dx, port; mov al, value; out dx, al */
const set = (register: number, value: number) => [0xba, ...word(ports + register), 0xb0, value, 0xee];
/** mov dx, port; mov eax, value; out dx, eax */
const out32 = (port: number, high: number, low: number) => [
  0xba,
  ...word(port),
  0x66,
  0xb8,
  ...word(low),
  ...word(high),
  0x66,
  0xef,
];
const configure = (register: number, value: number) => [
  ...out32(0xcf8, 0x8000, (cardSlot << 11) | register),
  ...out32(0xcfc, 0, value),
];
/** mov ax, [one]; xchg ax, [other]; mov [one], ax */
const swap = (one: number, other: number) => [
  0xa1,
  ...word(frame + one),
  0x87,
  0x06,
  ...word(frame + other),
  0xa3,
  ...word(frame + one),
];
/** Sets up the NIC's remote DMA at `page` and `offset`; then mov dx, data port; mov cx, frameBytes. */
const remoteDma = (page: number, offset: number) => [
  ...[...set(8, offset), ...set(9, page), ...set(10, frameBytes), ...set(11, 0)],
  ...[0xba, ...word(ports + 0x10), 0xb9, ...word(frameBytes)],
];
const jump = (offset: number) => [0xea, ...word(offset), ...word(0xf000)];
/** Resets the receive ring, so that the next frame arrives at page 0x47 again. */
const rewind = [...set(7, 0xff), ...set(0, 0x62), ...set(7, 0x47), ...set(0, 0x22)];

const setUp = [
  ...[...configure(0x10, ports), ...configure(0x04, 1)], // assign and enable the I/O ports
  ...[...set(0, 0x21), ...set(14, 0x48), ...set(1, 0x46), ...set(2, 0x80), ...set(3, 0x46), ...rewind], // select byte-wide transfers and set up the receive ring
];

const reply = [
  ...[...remoteDma(0x47, 4), 0xbf, ...word(frame), 0xf3, 0x6c], // mov di, frame; rep insb
  ...[...swap(0, 6), ...swap(2, 8), ...swap(4, 10), ...swap(26, 30), ...swap(28, 32), ...swap(34, 36)], // swap addresses and ports
  ...[0xc7, 0x06, ...word(frame + 40), 0, 0], // no checksum
  ...[0xa1, ...word(lastNumber), 0xa3, ...word(frame + 42)],
  ...[...remoteDma(0x40, 0), 0xbe, ...word(frame), 0xf3, 0x6e], // mov si, frame; rep outsb
  ...[...set(4, 0x40), ...set(5, frameBytes), ...set(6, 0), ...set(0, 0x26), ...rewind], // send
];

/** pusha; reply if a frame has arrived; popa */
const answer = [0x60, 0xba, ...word(ports + 7), 0xec, 0xa8, 0x01, 0x0f, 0x84, ...word(reply.length), ...reply, 0x61];

/** Patches the ROM to initialize the NIC before its startup code, and to respond before its timer interrupt handler. */
export function answeringRom(writing: Buffer): Buffer {
  const rom = Buffer.from(writing);
  rom.writeUInt16LE(setUpOffset, rom.lastIndexOf(Buffer.from(jump(startOffset))) + 1);
  rom.writeUInt16LE(answerOffset, rom.indexOf(Buffer.from(word(handlerOffset)), startOffset));
  rom.set([...setUp, ...jump(startOffset)], setUpOffset);
  rom.set([...answer, ...jump(handlerOffset)], answerOffset);
  return rom;
}
