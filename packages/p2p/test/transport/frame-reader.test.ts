import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { FrameReader, FrameTooLongError, joinFrames } from "../../src/transport/frame-reader.ts";

const frame = fc.oneof(
  fc.uint8Array({ maxLength: 300 }),
  fc.constantFrom(0, 1, 127, 128, 16_383, 16_384, 65_536).map((length) => new Uint8Array(length).fill(length % 251)),
);

function split(bytes: Uint8Array, offsets: readonly number[]): Uint8Array[] {
  const ends = [...offsets.map((offset) => offset % (bytes.length + 1)), bytes.length].sort((a, b) => a - b);
  return ends.map((end, index) => bytes.subarray(ends[index - 1] ?? 0, end));
}

describe("FrameReader", () => {
  it("returns the original frames however the stream is split", () => {
    fc.assert(
      fc.property(fc.array(frame, { maxLength: 6 }), fc.array(fc.nat(), { maxLength: 12 }), (frames, offsets) => {
        const reader = new FrameReader(65_536);
        const read = split(joinFrames(frames), offsets).flatMap((chunk) => [...reader.frames(chunk)]);
        expect(read.map((bytes) => Buffer.from(bytes))).toEqual(frames.map((bytes) => Buffer.from(bytes)));
      }),
    );
  });

  it("returns each frame as soon as its last byte arrives", () => {
    const reader = new FrameReader(1_000);
    const bytes = joinFrames([new Uint8Array(200).fill(7), Uint8Array.of(1)]);
    const counts = [...bytes].map((byte) => [...reader.frames(Uint8Array.of(byte))].length);
    expect(counts.flatMap((count, index) => (count > 0 ? [index] : []))).toEqual([201, 203]);
  });

  it("uses Protocol Buffers varints as length prefixes, for compatibility with earlier releases", () => {
    expect([...joinFrames([new Uint8Array(1)])]).toEqual([1, 0]);
    expect([...joinFrames([new Uint8Array(300)]).subarray(0, 2)]).toEqual([0xac, 0x02]);
  });

  it("rejects an oversized frame as soon as its length is announced", () => {
    const reader = new FrameReader(65_536);
    const announced = Uint8Array.of(0x81, 0x80, 0x04);
    expect(() => [...reader.frames(announced)]).toThrow(FrameTooLongError);
  });

  it("rejects a length prefix that never ends", () => {
    const reader = new FrameReader(65_536);
    expect(() => [...reader.frames(new Uint8Array(12).fill(0x80))]).toThrow(FrameTooLongError);
  });
});
