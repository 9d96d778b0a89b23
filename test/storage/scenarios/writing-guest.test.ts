import { expect, it } from "vitest";
import { dataFaults, type Host } from "./writing-guest.ts";

/** A boot's host, first number and last number. */
type Boot = readonly [Host, number, number];

const writesOf = (boots: readonly Boot[]) =>
  boots.flatMap(([host, first, last]) =>
    Array.from({ length: last - first + 1 }, (_, index) => ({ host, first, number: first + index, atMs: 0 })),
  );

function diskOf(boots: readonly Boot[], late: readonly Boot[] = []): Buffer {
  const disk = Buffer.alloc(16 * 512);
  const put = (sector: number, write: { host: Host; first: number; number: number }) => {
    for (const [index, value] of [write.number, Number(write.host[1]), write.first].entries())
      disk.writeUInt32LE(value, sector * 512 + index * 4);
  };
  for (const write of writesOf(boots)) for (const sector of [write.number, 0]) put(sector, write);
  for (const write of writesOf(late).slice(-1)) put(write.number, write);
  return disk;
}

const [before, after]: [Boot, Boot] = [
  ["h1", 1, 4],
  ["h2", 5, 8],
];

it("accepts a failover that continues after the last acknowledged write", () => {
  expect(dataFaults(writesOf([before, after]), diskOf([before, after]))).toEqual([]);
});

it("detects a successor that started from an older state", () => {
  const early: Boot = ["h2", 4, 8];
  expect(dataFaults(writesOf([before, early]), diskOf([before, early]))).toEqual([
    "write 4 was acknowledged on h1 and h2: the first one is lost",
  ]);
});

it("detects an acknowledged write that the disk lacks", () => {
  expect(dataFaults(writesOf([["h1", 1, 5]]), diskOf([before]))).toEqual([
    "write 5 was acknowledged on h1, but the disk ends at 4",
  ]);
});

it("detects a write that landed late", () => {
  const disk = diskOf([before, after], [["h1", 1, 5]]);
  expect(dataFaults(writesOf([before, after]), disk)).toEqual([expect.stringContaining("another boot came between")]);
});
