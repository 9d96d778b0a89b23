import { parseXml } from "@berth/domain-xml";
import { assert, expect, test } from "vitest";
import { guestPromise } from "../../../test/support/guest-promise.ts";
import { keptDisks, statedText } from "../src/index.ts";

const disk = (name: string) =>
  `<disk type='file' device='disk'><source file='/${name}'/><target dev='${name}'/></disk>`;
const tagged = (...names: string[]) => ({ ...guestPromise("db"), resources: {}, devices: names.map(disk) });

test("a recorded disk is kept unless its tag has been removed", () => {
  const parse = parseXml(`<domain><devices>${["vda", "vdb", "vdc"].map(disk).join("")}</devices></domain>`);
  assert(parse.ok);
  const kept = keptDisks(tagged("vdc", "vdd"), statedText(tagged("vdb", "vdc")), parse.root);
  expect(kept.map(({ place }) => place)).toEqual(["/vda", "/vdc"]);
});
