import { describe, expect, test } from "vitest";
import {
  followRestore,
  refreshObstacle,
  type UndoFacts,
  undoObstacle,
  writtenImages,
} from "../../src/backups/last-restore.ts";
import type { FoundDisk } from "../../src/disks.ts";
import type { RecordExtension } from "../../src/record-extension.ts";
import { disk, record, uuid } from "../start/fixtures.ts";
import { definition } from "../start/starting-host.ts";

const note = { job: "job", disks: { vda: "/new" } };
const former = { host: "h1", places: ["/old"] };
const spare = { backup: "second", series: "first", modifiedMs: { "/new": 5 } };
const device: FoundDisk = { status: { is: "present" }, shared: false, ids: ["a"] };
const file = (modifiedMs: number): FoundDisk => ({ ...device, stamp: { bytes: 1, modifiedMs } });
const missing: FoundDisk = { status: { is: "missing" }, shared: false, ids: [] };

describe("the note of a restore", () => {
  test("stays absent for a guest that was never restored", () => {
    expect(followRestore(undefined, [disk("/old")], true)).toBeUndefined();
  });

  test("remembers for good that a former image was a disk or a base again", () => {
    const last = { ...note, former };
    const used = { ...note, former: { ...former, wasUsed: true } } as const;
    expect(followRestore(last, [disk("/new")], true)).toStrictEqual(last);
    expect(followRestore(last, [disk("/new"), disk("/old")], false)).toEqual(used);
    expect(followRestore(last, [disk("/new", { backing: ["/old"] })], true)).toEqual(used);
    expect(followRestore(used, [disk("/new")], true)).toEqual(used);
  });

  test("marks a spare copy only until that runs", () => {
    expect(followRestore({ ...note, spare }, [disk("/new")], false)).toStrictEqual({ ...note, spare });
    expect(followRestore({ ...note, spare }, [disk("/new")], true)).toStrictEqual(note);
  });
});

test("a guest has written to its disks and to the bases below its snapshots, but not to a template", () => {
  const base = (path: string) => ({ path, shared: false, ids: [] });
  const bases = [{ ...base("/base"), isWritten: true }, base("/template"), { ...base("/b"), isWritten: true }] as const;
  const disks = [disk("/top", { backing: ["/base", "/template"] }), disk("/a", { target: "vdb", backing: ["/b"] })];
  const images = writtenImages(record({ disks, extension: { bases } }), ["vda"]);
  expect(images.map(({ path, source }) => `${path} ${source.place}`)).toEqual(["/top /top", "/base /base"]);
});

describe("the undoing of a restore", () => {
  const restored = (disks = [disk("/new")], more: RecordExtension = {}) => ({
    record: record({ disks, extension: { lastRestore: { ...note, former }, ...more } }),
  });
  const at = (found: FoundDisk) => ({ found: new Map([["/old", found]]) });
  const facts: UndoFacts = {
    ...restored(),
    former: record({ disks: [disk("/old")] }),
    modifiedMs: { "/old": 3 },
    targets: ["vda"],
    ...at(file(3)),
    users: new Map(),
    bases: [],
  };
  const onChangedBase = (target: string) => ({
    former: record({ disks: [disk("/old"), disk("/old", { target, backing: ["/template"] })] }),
    bases: [{ path: "/template", why: "its backing image /template is missing" }],
  });
  const stoppedAt = (stoppedMs: number) => {
    const sizes = { "/old": { format: "raw", virtualBytes: 1, fileBytes: 1, stoppedMs } } as const;
    return { former: record({ disks: [disk("/old")], extension: { sizes } }) };
  };

  test.each<[string, Partial<UndoFacts>]>([
    ["nothing has changed", {}],
    ["the restored disk has a snapshot", restored([disk("/overlay", { backing: ["/new"] })])],
    ["the restored disk was moved", restored([disk("/pool")], { formerDisks: ["/new"] })],
    ["the guest has got another disk", restored([disk("/new"), disk("/more", { target: "vdb" })])],
    ["the base of a disk that stays has changed", onChangedBase("vdb")],
    ["the former disk is a device", { ...at(device), modifiedMs: {} }],
    ["the former volume is inactive", at({ ...missing, awaitsAcquire: true })],
    ["the former disk has no recorded ids", { former: record({ disks: [disk("/old", { ids: [] })] }) }],
    ["only the record has the file's time", { ...stoppedAt(3), modifiedMs: {} }],
    ["the record has an earlier time than the restore", stoppedAt(2)],
  ])("is possible if %s", (_, change) => {
    expect(undoObstacle({ ...facts, ...change })).toBeUndefined();
  });

  test.each<[string, Partial<UndoFacts>]>([
    [
      "db1 has had one of its former disks again",
      restored(undefined, { lastRestore: { ...note, former: { ...former, wasUsed: true } } }),
    ],
    ["its disk vda is no longer the restored one", restored([disk("/other")])],
    ["its disk vda is no longer the restored one", restored([disk("/new", { target: "vdb" })])],
    ["its backing image /template is missing", onChangedBase("vda")],
    [
      "it had last written to /old, but policy had given it /stale",
      { former: record({ disks: [disk("/old")], xml: definition("/stale") }) },
    ],
    ["web has used /old", { users: new Map([["/old", "web"]]) }],
    ["/old is missing", { found: new Map() }],
    ["/old is missing", at(missing)],
    ["/old is another image now", at({ ...file(3), ids: ["b"] })],
    ["/old could not be inspected", { modifiedMs: {} }],
    ["/old has been written", at(file(4))],
    ["/old has been written", at(file(2))],
  ])("is refused because %s", (why, change) => {
    expect(undoObstacle({ ...facts, ...change })).toContain(why);
  });
});

describe("the refresh of a spare copy", () => {
  const backup = { uuid, series: "first", guestId: "id" };
  const copy = (more: RecordExtension = {}, disks = [disk("/new")]) =>
    record({ disks, extension: { id: "id", lastRestore: { ...note, spare }, unopened: ["/new", "/other"], ...more } });

  test.each<[string, Parameters<typeof refreshObstacle>]>([
    ["is as it was restored", [copy(), backup, new Map([["/new", file(5)]])]],
    ["is on a device", [copy(), backup, new Map([["/new", device]])]],
    ["has the backup's id", [copy(), { ...backup, series: "later" }]],
    ["is of the backup's series", [copy(), { ...backup, guestId: undefined }]],
    ["has lost its snapshots", [copy({ history: { packed: "", revertsTo: [] } }), backup]],
  ])("replaces one that %s", (_, args) => {
    expect(refreshObstacle(...args)).toBeUndefined();
  });

  test.each<[string, Parameters<typeof refreshObstacle>]>([
    ["another guest of that name", [undefined, backup]],
    ["another guest of that name", [copy(), { ...backup, uuid: "other" }]],
    ["another guest of that name", [copy(), { uuid, series: "later", guestId: "other" }]],
    ["it has run", [copy({ lastRestore: note }), backup]],
    ["it has run", [copy({ unopened: [] }), backup]],
    ["it has run", [copy({}, [disk("/new"), disk("/opened", { target: "vdb" })]), backup]],
    ["it has a snapshot", [copy({ history: { packed: "one", revertsTo: [] } }), backup]],
    ["its disk vda is no longer the restored one", [copy({}, [disk("/other")]), backup]],
    ["its disk vda is no longer the restored one", [copy({}, [disk("/new", { target: "vdb" })]), backup]],
    ["/new has been written", [copy(), backup, new Map([["/new", file(6)]])]],
  ])("is refused with: %s", (why, args) => {
    expect(refreshObstacle(...args)).toContain(why);
  });
});
