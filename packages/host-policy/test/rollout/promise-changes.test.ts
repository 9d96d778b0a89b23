import { expect, test } from "vitest";
import { promiseChanges } from "../../src/rollout/promise-changes.ts";

const guest = (name: string, resources: object) => ({ kind: "guest", name, meta: [], resources }) as never;
const withDevices = (devices: string) => [
  guest("db", { spec: { xml: `<domain><devices>${devices}</devices></domain>` } }),
];
const disk = (target: string) => `<disk><target dev='${target}'/></disk>`;
const texts = (before: string, after: string) =>
  promiseChanges(withDevices(before), withDevices(after)).map(({ text }) => text);

test("a removed disk is named, and the disk after it is unchanged", () => {
  expect(texts(disk("vda") + disk("vdb"), disk("vdb"))).toEqual(["disk vda is removed"]);
});

test("an added disk is not announced as certain, because its host may withhold it", () => {
  expect(texts(disk("vda"), disk("vda") + disk("vdb"))).toEqual([
    "disk vdb is added, if its image passes the checks of a start",
  ]);
});

test("a changed password is not shown", () => {
  expect(texts("<graphics type='vnc' passwd='old'/>", "<graphics type='vnc' passwd='new'/>")).toEqual([
    "graphics vnc changes",
  ]);
});
