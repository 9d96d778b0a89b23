import { expect, test } from "vitest";
import { areFoundInOrder, parseXml } from "../src/index.ts";

const disk = (target: string, slot: number, device = "disk") =>
  `<disk type='file' device='${device}'><source file='/${target}'/><target dev='${target}'/><address type='pci' slot='0x${slot.toString(16)}'/></disk>`;

test.each([
  ["all disks in the order of their slots", [disk("vda", 9), disk("vdc", 10)], ["vda", "vdc"], true],
  [
    "disks before the seed, and beside a medium",
    [disk("vda", 2), disk("vdz", 3), disk("sda", 1, "cdrom")],
    ["vda"],
    true,
  ],
  ["a disk between them is left out", [disk("vda", 2), disk("vdb", 3), disk("vdc", 4)], ["vda", "vdc"], false],
  ["a later target has an earlier slot", [disk("vda", 5), disk("vdb", 4)], ["vda", "vdb"], false],
  ["two kinds of bus", [disk("vda", 2), disk("sda", 3)], ["vda", "sda"], false],
])("the order of a guest's disks is known: %s", (_, disks, targets, isKnown) => {
  const parse = parseXml(`<domain><devices>${disks.join("")}</devices></domain>`);
  expect(parse.ok && areFoundInOrder(parse.root, targets)).toBe(isKnown);
});
