import type { SwitchBarrier } from "@berth/claims";
import { expect, test } from "vitest";
import { finishedSwitches, showsMerge, switchObstacle } from "../../src/start/switch-check.ts";
import { disksOf } from "../../src/written-disks.ts";
import { disk } from "./fixtures.ts";
import { definition, onDisk } from "./starting-host.ts";

const record = onDisk({ epoch: 2, serial: 5, host: "h1" });
const switches = [{ target: "vda", from: "/vm/db", to: "/vm/copy" }];
const barrier = (more: Partial<SwitchBarrier> = {}): SwitchBarrier => ({
  ...{ version: 1, uuid: record.uuid, record, switches, isFirmwareNewer: false },
  ...more,
});
const obstacle = (barriers: readonly SwitchBarrier[], { self = "h2", top = "/vm/db", held = record } = {}) =>
  switchObstacle(self, held, barriers, disksOf(definition(top, "/vm/data")));

test("a barrier keeps the guest off the image that it has left, and names both images", () => {
  expect(obstacle([barrier()])).toContain("its disk vda was being switched from /vm/db to /vm/copy on h1");
  expect(obstacle([barrier({ record: { ...record, serial: 6 } })])).toBeDefined();
  expect(obstacle([barrier({ switches: [{ target: "vda", from: "/vm/db" }] })])).toContain("to a new overlay");
  expect(obstacle([barrier()], { self: "h1", top: "/vm/copy" })).toBeUndefined();
});

test("a record of a running block job does the same without a barrier", () => {
  expect(obstacle([], { held: { ...record, extension: { switching: switches } } })).toContain("/vm/copy");
});

test("a barrier does not apply to a later record, or to another guest", () => {
  expect(obstacle([barrier({ record: { ...record, serial: 4 } }), barrier({ uuid: "other" })])).toBeUndefined();
});

test("unrecorded firmware state keeps the guest off every host but the one that has it", () => {
  const barriers = [barrier({ switches: [] }), barrier({ switches: [], isFirmwareNewer: true })];
  expect(obstacle(barriers)).toContain("TPM state changed on h1");
  expect(obstacle(barriers, { self: "h1" })).toBeUndefined();
  expect(obstacle(barriers.slice(0, 1))).toBeUndefined();
});

test("an unrecorded disk keeps the guest off other hosts, unless it starts with that disk", () => {
  const attaching = (to: string) => [barrier({ switches: [{ target: "vdb", to }] })];
  expect(obstacle(attaching("/vm/new"))).toBe("its disk /vm/new was attached on h1 after the last record");
  expect(obstacle(attaching("/vm/data"))).toBeUndefined();
  expect(obstacle(attaching("/vm/new"), { self: "h1" })).toBeUndefined();
  expect(obstacle([barrier({ switches: [{ target: "vda", from: "/vm/old", to: "/vm/new" }] })])).toBeUndefined();
});

test("only a finished switch to a backing image shows a merge", () => {
  const held = { ...record, disks: [disk("/vm/data"), { ...disk("/vm/db"), backing: ["/vm/base"] }] };
  const shows = (to: string, more: object, uuid = record.uuid) =>
    showsMerge(
      finishedSwitches(held, [
        undefined,
        barrier({ uuid, switches: [...switches, { target: "vda", from: "/vm/db", to, ...more }] }),
      ]),
      held,
    );
  const done = { isDone: true };
  expect(shows("/vm/base", done)).toBe(true);
  expect([shows("/vm/base", {}), shows("/vm/copy", done), shows("/vm/base", done, "other")]).toEqual([
    false,
    false,
    false,
  ]);
});
