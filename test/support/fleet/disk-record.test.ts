import { describe, expect, it } from "vitest";
import { diskRecordOf } from "./disk-record.ts";

/**
 * Builds a disk image from writes in arrival order. Each write has a sequence number, a host, the first sequence number
 * of that boot, and the count of foreign writes that the boot has detected.
 */
function disk(writes: readonly (readonly [number, number, number, number?])[]): Buffer {
  const image = Buffer.alloc(32 * 512);
  for (const [number, host, first, foreignWrites = 0] of writes) {
    for (const at of [number * 512, 0]) {
      image.writeUInt32LE(number, at);
      image.writeUInt8(host, at + 4);
      image.writeUInt32LE(first, at + 8);
      image.writeUInt32LE(foreignWrites, at + 12);
    }
  }
  return image;
}

describe("diskRecordOf", () => {
  it("lists every boot and reports no fault when the boots are sequential", () => {
    const image = disk([
      [1, 1, 1],
      [2, 1, 1],
      [3, 2, 3],
      [4, 2, 3],
      [5, 1, 5],
    ]);
    expect(diskRecordOf(image)).toEqual({
      boots: [
        { host: "h1", first: 1, last: 2 },
        { host: "h2", first: 3, last: 4 },
        { host: "h1", first: 5, last: 5 },
      ],
      faults: [],
    });
  });

  it("detects a second copy of the guest", () => {
    const image = disk([
      [1, 1, 1],
      [2, 1, 1],
      [3, 2, 3],
      [3, 1, 1],
      [4, 2, 3],
    ]);
    expect(diskRecordOf(image).faults).toEqual(["write 4 is h2's, whose boot began at 3: another boot came between"]);
  });

  it("detects a second copy that writes in lockstep, once either copy has seen a foreign write", () => {
    const image = disk([
      [1, 1, 1],
      [2, 2, 2],
      [3, 2, 2, 1],
      [4, 2, 2, 2],
    ]);
    expect(diskRecordOf(image).faults).toEqual([
      "before write 3 h2 found that another copy had written since its last one",
    ]);
  });

  it("detects a delayed write that lands after newer ones", () => {
    const image = disk([
      [1, 1, 1],
      [2, 2, 2],
      [3, 2, 2],
      [4, 2, 2],
      [2, 1, 1],
    ]);
    const { faults } = diskRecordOf(image);
    expect(faults).toContain("write 4 by h2 is there, but the last one is 2: it went back");
  });

  it("detects a lost write", () => {
    const image = disk([
      [1, 1, 1],
      [3, 1, 1],
    ]);
    expect(diskRecordOf(image).faults).toEqual(["write 2 is lost"]);
  });
});
