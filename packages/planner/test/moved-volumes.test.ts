import { diskDevice, newElement, volumeName, writeXml } from "@berth/domain-xml";
import { expect, test } from "vitest";
import { keptImages } from "../src/disk-drift.ts";

const on = (name: string) =>
  newElement("domain", {}, [newElement("devices", {}, [diskDevice("vda", `/srv/${name}.qcow2`, "qcow2")])]);

test.each([true, false])("a changed policy keeps a guest on its volume only if it has moved there: %s", (hasMoved) => {
  const name = volumeName("db", "vda", "0123abcd", hasMoved);
  const { inPolicy, drift } = keptImages(on("old"), on(name), on(name));
  expect(writeXml(inPolicy(on("old")))).toContain(hasMoved ? name : "old.qcow2");
  expect(drift).toHaveLength(Number(hasMoved));
});
