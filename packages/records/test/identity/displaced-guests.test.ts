import { describe, expect, test } from "vitest";
import type { FoundDisk } from "../../src/disks.ts";
import { displacedBy, laterUserOf, remainingDisplaced, wasUsed } from "../../src/identity/displaced-guests.ts";
import type { DisplacedGuest } from "../../src/record-extension.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately } from "../../src/task.ts";
import { disk, tpm } from "../start/fixtures.ts";
import { missing, present, silent } from "../start/starting-host.ts";
import { virtualTime } from "../start/virtual-time.ts";
import { guest, on, stating, succession } from "./identity-host.ts";

const first = guest("db", "a.1");
const next = guest("db", "b.1");
const ids = (...records: readonly StoredRecord[]) =>
  (succession(...records).extension?.displaced ?? []).map(({ id }) => id);

test("a displaced guest is summarized with its last version and all its places", () => {
  const disks = [disk("/top", { backing: ["/a"], shared: true })];
  const last = guest("db", "a.1", {}, { epoch: 3, serial: 4, disks, firmware: [tpm()], ...stating("/a") });
  expect(displacedBy(next, last, first.host)).toEqual([
    {
      ...{ id: "a.1", uuid: "a", host: "h1", version: { epoch: 3, serial: 4 }, disks: ["/top"], earlierDisks: ["/a"] },
      ...{ hasStatedDisks: true, firmware: ["/tpm"], intactOn: "no host", isShared: true },
    },
  ]);
  expect(displacedBy(next, first, first.host)).toEqual([expect.objectContaining({ hasStatedDisks: false })]);
  expect(displacedBy(next, first, first.host)[0]).not.toHaveProperty("isShared");
});

test.each<[string, StoredRecord[], string[]]>([
  ["the same guest on another disk", [first, { ...first, ...on("/moved") }], []],
  ["another guest with its UUID", [first, guest("db", "a.2", {}, on("/2"))], ["a.1"]],
  ["a guest on all of its disks", [first, { ...next, ...on("/a") }], []],
  ["a guest on the same local path of another host", [first, { ...next, ...on("/a"), host: "h2" }], ["a.1"]],
  ["a guest on its shared disk", [first, { ...next, disks: [disk("/a", { shared: true })], host: "h2" }], []],
  ["a guest with its disk as a further one", [first, { ...next, ...on("/b", "/a") }], ["a.1"]],
  [
    "a guest on only its first disk",
    [
      { ...first, ...on("/a", "/data") },
      { ...next, ...on("/a") },
    ],
    ["a.1"],
  ],
  ["a guest after its deletion", [{ ...first, disks: [] }, next], []],
  ["a guest after its rename and deletion", [guest("db", "a.1", { formerNames: ["old"] }, on()), next], ["a.1"]],
  ["two further guests", [first, next, guest("db", "c.1")], ["a.1", "b.1"]],
  ["another guest, and then by itself", [first, next, first], ["b.1"]],
])("a guest that is followed by %s stays known or not", (_, records, expected) => {
  expect(ids(...records)).toEqual(expected);
});

test("a first record displaces no guest", () => expect(displacedBy(first, undefined, first.host)).toEqual([]));

test("the first guest of a name is remembered through many successors", () => {
  const successors = Array.from({ length: 40 }, (_, index) => guest("db", `${index}.1`));
  expect(ids(first, ...successors)).toEqual(["a.1", ...successors.slice(24, 39).map(({ uuid }) => `${uuid}.1`)]);
});

test("a guest that release 0.5.0 has displaced stays known beside a successor with its UUID", () => {
  const { id: _, version: __, ...summary } = displacedBy(next, first, first.host)[0] as DisplacedGuest;
  const successor = guest("db", "a.0", { displaced: [summary] }, on("/2"));
  expect(ids(successor, successor)).toEqual(["a.d0"]);
});

describe("a displaced guest counts as used or not", () => {
  const last = { ...first, ...on("/a", "/data"), firmware: [tpm()] };
  const summaryAfter = (...later: readonly Partial<StoredRecord>[]) =>
    succession(last, ...later.map((change) => ({ ...next, ...change }))).extension?.displaced?.[0] as DisplacedGuest;

  test.each<[string, Partial<StoredRecord>[], boolean]>([
    ["has its own files", [{}], false],
    ["has one of its disks", [on("/b", "/data")], true],
    ["has its disk's local path on another host", [{ ...on("/b", "/data"), host: "h2" }], false],
    ["has had one of its disks", [on("/b", "/data"), {}], true],
    ["gets one of its disks later", [{}, on("/b", "/data")], true],
    ["is based on its disk", [{ disks: [disk("/b", { backing: ["/a"] })] }], false],
    ["has the path of its local firmware state", [{ firmware: [tpm()] }], false],
    ["has its firmware state on shared storage", [{ firmware: [tpm({ shared: true })] }], true],
  ])("if its successor %s", (_, later, expected) => expect(wasUsed(summaryAfter(...later))).toBe(expected));

  test.each([
    ["no host", true],
    ["its host", false],
    ["any host", false],
  ] as const)("if release 0.5.0 has found it intact on %s", (intactOn, expected) => {
    const { version: _, ...summary } = summaryAfter({});
    expect(wasUsed({ ...summary, intactOn })).toBe(expected);
  });
});

test.each<[string, string, FoundDisk, Partial<DisplacedGuest>, boolean]>([
  ["is missing on its home", "h1", missing, {}, true],
  ["is missing on another host", "h2", missing, {}, false],
  ["is missing from a share", "h2", { ...missing, shared: true }, { isShared: true }, true],
  ["is on a share that is not mounted", "h1", missing, { isShared: true }, false],
  ["is on such a share, as release 0.5.0 has noted", "h1", missing, { intactOn: "any host" }, false],
  ["is present", "h1", present("a"), {}, false],
  ["is on storage that does not respond", "h1", silent, {}, false],
  ["is a device", "h1", missing, { disks: ["/dev/vg/a"] }, false],
  ["is a network disk", "h1", missing, { disks: ["pool/a"] }, false],
])("a displaced guest counts as deleted or not if its disk %s", (_, self, found, change, isDeleted) => {
  const summary = {
    ...(displacedBy(next, { ...first, firmware: [tpm()] }, first.host)[0] as DisplacedGuest),
    ...change,
  };
  const ports = { self, inspectDisks: () => immediately(() => [found]) };
  expect(virtualTime().finish(remainingDisplaced(ports, guest("db", "b.1", { displaced: [summary] })))).toEqual([
    isDeleted ? { ...summary, disks: [], firmware: [] } : summary,
  ]);
});

test.each<[string, string, object, boolean]>([
  ["is promised", "present", {}, true],
  ["has left it later", "removed", { extension: { keptMs: { "/a": 9 } } }, true],
  ["has left it earlier", "removed", { extension: { keptMs: { "/a": 1 } } }, false],
  ["has another disk", "present", on("/b"), false],
  ["has the path on another host", "present", { host: "h2" }, false],
  ["has it on shared storage", "present", { host: "h2", disks: [disk("/a", { shared: true })] }, true],
])("a guest of another name that %s has used a kept disk or not", (_, state, change, hasUsed) => {
  const former = { id: "a.1", host: "h1", disks: ["/a"], record: guest("db", "a.1", { keptMs: { "/a": 5 } }) };
  const record = { ...guest("web", "b.1", {}, on("/a")), ...change };
  const other = { id: "b.1", host: record.host, state, record };
  expect(laterUserOf(former as never, [{ ...former, state: "present" }, other] as never)).toBe(
    hasUsed ? other : undefined,
  );
});
