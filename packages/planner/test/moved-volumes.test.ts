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

test.each([
  ["vda", false],
  ["vdb", true],
])("if %s has left its disk, policy may attach that disk as vda: %s", (target, isAttached) => {
  const list = newElement("berth-left:disks", {}, [
    newElement("berth-left:disk", { target, source: "/srv/old.qcow2" }),
  ]);
  const detached = newElement("domain", {}, [newElement("metadata", {}, [list]), newElement("devices")]);
  const { inPolicy, drift } = keptImages(on("old"), detached, detached);
  expect([writeXml(inPolicy(on("old"))).includes("old.qcow2"), drift.length === 0]).toEqual([isAttached, isAttached]);
});
