import type { SwitchBarrier } from "@berth/claims";
import { expect, test } from "vitest";
import { switchObstacle } from "../../src/start/switch-check.ts";
import { disksOf } from "../../src/written-disks.ts";
import { definition, onDisk } from "./starting-host.ts";

const record = onDisk({ epoch: 2, serial: 5, host: "h1" });
const switches = [{ target: "vda", from: "/vm/db", to: "/vm/copy" }];
const barrier = (more: Partial<SwitchBarrier> = {}): SwitchBarrier => ({
  ...{ version: 1, uuid: record.uuid, record, switches, isFirmwareNewer: false },
  ...more,
});
const obstacle = (barriers: readonly SwitchBarrier[], { self = "h2", disk = "/vm/db", held = record } = {}) =>
  switchObstacle(self, held, barriers, disksOf(definition(disk, "/vm/data")));

test("a barrier keeps the guest off the image that it has left, and names both images", () => {
  expect(obstacle([barrier()])).toContain("its disk vda was being switched from /vm/db to /vm/copy on h1");
  expect(obstacle([barrier({ record: { ...record, serial: 6 } })])).toBeDefined();
  expect(obstacle([barrier({ switches: [{ target: "vda", from: "/vm/db" }] })])).toContain("to a new overlay");
  expect(obstacle([barrier()], { self: "h1", disk: "/vm/copy" })).toBeUndefined();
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
