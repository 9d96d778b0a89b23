import { expect, it } from "vitest";
import { outdatedCopy } from "../../src/start/outdated-copy.ts";
import { disk, movedDefinition, record } from "./fixtures.ts";
import { present, startingHost } from "./starting-host.ts";

const [old, copy] = ["/vm/db", "/pool/db"];
const xml = movedDefinition(copy, old, { place: copy, epoch: 3 });
const unopened = { unopened: [copy] };

it.each([
  ["has not run since the copy", { epoch: 3, disks: [disk(old)] }, false],
  ["has run on the old disk", { epoch: 4, disks: [disk(old)] }, true],
  ["got the copy after its run", { epoch: 4, disks: [disk(copy)], extension: unopened }, true],
  ["has run on the copy", { epoch: 4, disks: [disk(copy)] }, false],
  ["has run above the copy", { epoch: 4, disks: [disk("/pool/top", { backing: [copy] })] }, false],
])("decides whether an unconfirmed copy is outdated for a guest that %s", (_, run, isOutdated) => {
  expect(outdatedCopy(run, xml) !== undefined).toBe(isOutdated);
});

it("admits a confirmed copy, and the old disk", () => {
  const run = { epoch: 4, disks: [disk("/vm/other")] };
  expect(outdatedCopy(run, movedDefinition(copy, old))).toBeUndefined();
  expect(outdatedCopy(run, movedDefinition(old, old, { place: copy, epoch: 3 }))).toBeUndefined();
});

it("keeps the guest off an outdated copy until an operator accepts it, and says so in advance", () => {
  const held = record({ epoch: 4, xml, disks: [disk(copy)], extension: unopened, applied: true });
  const { check, world, finish, acquire } = startingHost(held);
  world.files.set(copy, present("a"));
  const start = () => finish(check.admitManual("db1", undefined, xml, acquire));
  expect(finish(check.dataObstacles(["db1"])).get("db1")?.why).toContain(`may lack its last writes to ${old}`);
  expect(start).toThrow(/may lack its last writes.*berth accept-data db1/);
  check.accept("db1", "ann", false);
  expect(start).not.toThrow();
});

it("passes over the disks of earlier moves", () => {
  const both = xml.replace("<berth-left:disk ", "<berth-left:disk target='vdb' source='/vm/earlier'/>$&");
  expect(outdatedCopy({ epoch: 4, disks: [disk(old)] }, both)).toContain("its disk vda");
});
