import {
  describeSource,
  diskDevice,
  disksByTarget,
  newElement,
  volumeName,
  withChild,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { expect, test } from "vitest";
import { keptImages, settledDisks } from "../src/disk-drift.ts";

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

test.each([
  ["old", true],
  [volumeName("db", "vda", "0123abcd"), false],
])("a volume of any name is kept if the guest's list has left %s: %s", (left, isKept) => {
  const name = volumeName("db", "vda", "0123abcd");
  const entry = newElement("berth-left:disk", { target: "vda", source: `/srv/${left}.qcow2` });
  const current = withChild(on(name), newElement("metadata", {}, [newElement("berth-left:disks", {}, [entry])]));
  const { inPolicy } = keptImages(on("older"), on(name), current);
  expect(writeXml(inPolicy(on("older")))).toContain(isKept ? name : "older.qcow2");
  expect(settledDisks(current)).toEqual(isKept ? { vda: `/srv/${name}.qcow2` } : {});
});

const moved = volumeName("db", "vda", "0123abcd", true);
const withDisks = (names: Record<string, string>) =>
  newElement("domain", {}, [
    newElement(
      "devices",
      {},
      Object.entries(names).map(([target, name]) => diskDevice(target, `/srv/${name}.qcow2`, "qcow2")),
    ),
  ]);

test.each([
  ["a restored volume", moved, { vda: moved, vdb: "old" }, { vda: moved, vdb: "old" }],
  ["a restored volume on another bus", moved, { sda: moved, vdb: "old" }, { sda: moved, vdb: "old" }],
  ["a restored volume that policy does not name", moved, { vda: "other", vdb: "old" }, { vda: moved, vdb: "old" }],
  ["a copy", "copy", { vda: "copy", vdb: "old" }, { vda: "copy", vdb: "old" }],
  ["a copy whose disk only changes its target", "copy", { vdb: "old" }, { vdb: "copy" }],
  ["a copy whose target gets another disk", "copy", { vda: "other", vdb: "old" }, { vda: "other", vdb: "copy" }],
])("a guest that has left its disk for %s gets each image once", (_, current, wanted, expected) => {
  const { inPolicy } = keptImages(withDisks(wanted), on("old"), on(current));
  const sources = (domain: XmlElement) =>
    [...disksByTarget(domain)].map(([target, disk]) => [target, describeSource(disk)]);
  expect(sources(inPolicy(withDisks(wanted)))).toEqual(sources(withDisks(expected)));
});

test.each([
  ["whatever its present disk is called", { vda: "old" }, { vda: "tidy" }],
  ["on another bus", { sda: "old" }, { sda: "tidy" }],
])("no rollback returns a guest to a disk that it has left, %s", (_, wanted, expected) => {
  const entry = newElement("berth-left:disk", { target: "vda", source: "/srv/old.qcow2" });
  const current = withChild(on("tidy"), newElement("metadata", {}, [newElement("berth-left:disks", {}, [entry])]));
  expect(writeXml(keptImages(withDisks(wanted), on("tidy"), current).inPolicy(withDisks(wanted)))).toBe(
    writeXml(withDisks(expected)),
  );
});

test.each([
  ["the same serial number is the present disk on another bus", "one", "tidy"],
  ["its own serial number is attached in place of the detached one", "two", "old"],
])("a left disk with %s", (_, serial, expected) => {
  const numbered = (target: string, name: string, text: string) => {
    const disk = withChild(diskDevice(target, `/srv/${name}.qcow2`, "qcow2"), newElement("serial", {}, [text]));
    return newElement("domain", {}, [newElement("devices", {}, [disk])]);
  };
  const entry = newElement("berth-left:disk", { target: "vdb", source: "/srv/old.qcow2" });
  const [before, wanted] = [numbered("vdb", "tidy", "one"), numbered("vdc", "old", serial)];
  const current = withChild(before, newElement("metadata", {}, [newElement("berth-left:disks", {}, [entry])]));
  expect(writeXml(keptImages(wanted, before, current).inPolicy(wanted))).toContain(`/srv/${expected}.qcow2`);
});

test("a disk that the first policy puts on another bus does not also keep its old target", () => {
  const { withoutRetargeted } = keptImages(withDisks({ sda: "db" }), undefined, withDisks({ vda: "db", vdb: "extra" }));
  expect([...disksByTarget(withoutRetargeted(withDisks({ vda: "db", vdb: "extra" }))).keys()]).toEqual(["vdb"]);
});
