import { describe, expect, test } from "vitest";
import { continuesRecord, identify } from "../../src/identity/guest-id.ts";
import { extended, type RecordExtension } from "../../src/record-extension.ts";
import { idOf, type StateRecord, type StoredRecord } from "../../src/state-record.ts";
import { chain, file, running, stopped } from "../recorder/recorded-guest.ts";
import { domainXml, recordingHost } from "../recorder/recording-host.ts";
import { disk as anyDisk, record as anyRecord, uuid } from "../start/fixtures.ts";
import { guest, type HostFacts, identityHost, type Promised, succession } from "./identity-host.ts";

const disk = (place: string, ids = [place]) => anyDisk(place, { ids, shared: true });
const record = (extension: RecordExtension, disks = [disk("/a")], uuid = "u") =>
  guest("db", `${uuid}.0`, extension, { disks });
const present = record({ id: "u.old" });
const removed = record({ id: "u.old", off: "removed" }, [disk("/a"), disk("/b")]);
const reused = succession(record({ id: "v.first" }, [disk("/first")], "v"), present);

const hostWith = (last: StoredRecord | undefined, db: Promised | undefined) => ({
  ...identityHost({ records: last ? [last] : [], policy: db ? { db } : {} }),
  randomId: () => "new",
});
const identified = (next: StoredRecord, last: StoredRecord | undefined, db: Promised = {}) =>
  extended(next, identify(hostWith(last, db), next, last));

describe("the next record", () => {
  test.each<[string, StoredRecord, StoredRecord | undefined, string, Promised?]>([
    ["of no guest", record({}), undefined, "u.new"],
    ["of a tagged new guest", record({}), undefined, "u.tag.new", { id: "u.tag" }],
    ["of a domain that is not the tagged guest", record({}), undefined, "u.new", { id: "v.tag" }],
    ["of a guest on other disks", record({}, [disk("/c")]), present, "u.old"],
    ["of a guest from an earlier release", record({}), record({}), "u.0"],
    ["with another UUID", record({}, [disk("/a")], "v"), present, "v.new"],
    ["of a running guest that policy does not mean", record({}), present, "u.old", { id: "v" }],
    ["of a removal, once the name has another promise", record({ off: "removed" }), removed, "u.old", { id: "v" }],
    ["of a removal on other disks", record({ off: "removed" }, [disk("/c")]), removed, "u.old"],
    ["of a removal with another UUID", record({ off: "removed" }, [disk("/a")], "v"), present, "v.new"],
    ["of a deletion", record({ id: "u.old", off: "deleted" }), removed, "u.old"],
    ["after a deletion", record({}), record({ off: "deleted", deletedId: "u.old" }), "u.new"],
    [
      "of a rollback after a deletion",
      record({}),
      record({ off: "deleted", deletedId: "u.1" }),
      "u.1.new",
      { id: "u.1" },
    ],
    ["after the kept file was rewritten", record({}), extended(removed, { wasRewritten: true }), "u.new"],
    ["of a tagged guest after that", record({}), extended(removed, { wasRewritten: true }), "u.old", { id: "u" }],
    ["on a disk that a removal has kept", record({}, [disk("/b")]), removed, "u.old"],
    ["on that disk under another path", record({}, [disk("/moved", ["/a"])]), removed, "u.old"],
    ["on another file at that path", record({}, [disk("/a", ["other"])]), removed, "u.new"],
    ["with the kept disk as a further one", record({}, [disk("/c"), disk("/a")]), removed, "u.new"],
    ["on the kept path, which cannot be inspected", record({}, [disk("/a", [])]), removed, "u.old"],
    ["on another path that cannot be inspected", record({}, [disk("/c", [])]), removed, "u.new"],
    ["on a kept path that was never inspected", record({}), { ...removed, disks: [disk("/a", [])] }, "u.old"],
    ["without disks after a removal", record({}, []), removed, "u.old"],
    ["after the removal of a guest without disks", record({}), { ...removed, disks: [] }, "u.old"],
    [
      "on other disks, some records after a removal",
      record({}, [disk("/c")]),
      extended(present, { wasRemoved: true }),
      "u.new",
    ],
    ["of a new guest with the removed one's UUID", record({}), removed, "u.new", { disks: ["/c"] }],
    ["of a displaced guest", record({}, [disk("/first")], "v"), reused, "v.first", { id: "v" }],
    ["of another domain than the displaced guest", record({}, [disk("/c")], "w"), reused, "w.new", { id: "v" }],
  ])("%s has the right id", (_, next, last, id, promise) => expect(idOf(identified(next, last, promise))).toBe(id));

  test("of a renamed guest that starts without a copy has that guest's id", () => {
    const host = identityHost({ records: [guest("old", "u.1")], policy: { db: { id: "u" } } });
    expect(identify({ ...host, randomId: () => "new" }, record({}), undefined).id).toBe("u.1");
  });

  test("of a deletion has no id that release 0.5.0 would pass on", () => {
    const deletion = record({ id: "u.old", off: "deleted", wasRemoved: true });
    expect(identified(deletion, removed).extension).toEqual({ off: "deleted", deletedId: "u.old" });
  });

  test("remembers a removal until the guest has run again", () => {
    const wasRemoved = (next: StoredRecord, last: StoredRecord) => identified(next, last).extension?.wasRemoved;
    expect(wasRemoved(record({ off: "wanted" }), removed)).toBe(true);
    expect(wasRemoved(record({ wasRemoved: true }), removed)).toBeUndefined();
    expect(wasRemoved(record({ off: "stopped" }), record({}))).toBeUndefined();
  });
});

const stoppedGuest = record({ id: "u.old", off: "stopped" });
const renamed = guest("crm", "u.old", { formerNames: ["db"], renamedFrom: "db" }, { disks: [disk("/a")] });

test.each<[string, StoredRecord[], HostFacts["policy"], boolean]>([
  ["is promised", [stoppedGuest], { db: {} }, true],
  ["is deleted", [record({ off: "deleted" })], {}, false],
  ["is running, and its UUID is promised for another", [present], { db: { id: "u.other" } }, true],
  ["is stopped, and its UUID is promised for another", [stoppedGuest], { db: { id: "u.other" } }, false],
  ["is stopped, and its name is promised with another UUID", [stoppedGuest], { db: { id: "v" } }, true],
  ["is renamed", [stoppedGuest, renamed], { crm: { id: "u" } }, true],
  ["is renamed, and a new guest has its name", [stoppedGuest, renamed], { crm: { id: "u" }, db: {} }, true],
  ["is renamed and deleted", [stoppedGuest, extended(renamed, { off: "deleted" })], {}, true],
  ["is removed, and a new guest has its name", [removed], { db: { disks: ["/c"] } }, false],
  [
    "has displaced one with another UUID that returns",
    [extended(reused, { off: "stopped" })],
    { db: { disks: ["/first"] } },
    true,
  ],
])("a domain with a record's UUID continues it or not if its guest %s", (_, records, policy, expected) => {
  expect(continuesRecord(identityHost({ records, policy }), records[0] as StoredRecord, "u")).toBe(expected);
});

test("a record of an earlier release has an id that changes with each deletion", () => {
  const ids = [{}, { deletedEpoch: 3 }, { deletedEpoch: 5 }].map((extension) => idOf(record(extension)));
  expect(new Set(ids).size).toBe(3);
  expect(idOf(record({ off: "stopped" }))).toBe(ids[0]);
});

test("a guest keeps its id through a switch of its disk and a failover", () => {
  const { use, record } = running();
  use(domainXml({ disk: "/vm/overlay" }));
  const next = recordingHost([
    { ...(record() as StateRecord), extension: { id: "first" }, host: "h2", epoch: 2, applied: false },
  ]);
  next.poll();
  expect([record(), next.records.get("db1")].map((each) => each?.extension?.id)).toEqual([`${uuid}.r1`, "first"]);
  expect(next.records.get("db1")?.host).toBe("h1");
});

test.each([
  ["/vm/db", "r1"],
  ["/vm/new", "r2"],
])("after a removal, a guest on %s has the suffix %s", (disk, suffix) => {
  const { world, tick, extension } = stopped();
  Object.assign(world, { wanted: "removed", inactive: undefined });
  tick();
  world.wanted = "down";
  tick();
  world.files.set("/vm/new", file("new"));
  world.inactive = domainXml({ disk });
  tick();
  expect(extension()).toMatchObject({ id: `${uuid}.${suffix}`, off: "stopped" });
});

test("a restored guest has the id that it is given, and otherwise a new one", () => {
  const { recorder, finish, extension } = stopped();
  finish(recorder.home.recordRestore("db1", 0, "saved"));
  expect(extension()?.id).toBe("saved");
  finish(recorder.home.recordRestore("db1", 0));
  expect(extension()?.id).toBe(`${uuid}.r2`);
});

test("a guest that has never run gets its first record once, with an id from its tag", () => {
  const { world, recorder, records, finish, poll } = recordingHost();
  Object.assign(world, { wanted: "down", view: { owned: false }, promisedId: `${uuid}.tag`, promisedUuid: uuid });
  poll("off");
  for (let count = 0; count < 2; count += 1) finish(recorder.home.recordFirst("db1", 0));
  expect(records.get("db1")).toMatchObject({ host: "h1", extension: { id: `${uuid}.tag.r1`, off: "stopped" } });
});

test.each([
  [
    "its register names a record that is missing",
    { requiredRecord: { epoch: 3, serial: 1, host: "h2" } },
    "is not here",
  ],
  ["another host has claimed it", { claim: { owner: "h2", epoch: 1 } }, "was started meanwhile"],
])("a guest gets no first record if %s", (_, view, refusal) => {
  const { world, recorder, records, finish, poll } = recordingHost();
  Object.assign(world, { wanted: "down", view });
  poll("off");
  expect(() => finish(recorder.home.recordFirst("db1", 0))).toThrow(refusal);
  expect(records.guests).toEqual([]);
});

describe("a restarted owner that has lost its running guest's record", () => {
  const lost = () => {
    const host = recordingHost();
    host.world.view = {
      ...host.world.view,
      record: { version: { epoch: 4, serial: 1, host: "h1" }, isPending: false },
    };
    host.poll();
    host.advance(5_000);
    return host;
  };

  test("keeps the id if a peer returns the record", () => {
    const { records, finish, settle } = lost();
    finish(records.offer(anyRecord({ epoch: 4, xml: domainXml(), extension: { id: `${uuid}.first` } })));
    settle();
    expect(records.get("db1")).toMatchObject({ serial: 2, extension: { id: `${uuid}.first` } });
  });

  test("records it after ten seconds otherwise", () => {
    const { records, advance } = lost();
    advance(5_000);
    expect(records.get("db1")?.serial).toBe(2);
  });
});

test("a running guest's record keeps the file that it has opened, although its link is pointed elsewhere", () => {
  const { world, use, record } = running();
  const onShare = (inode: string) => world.files.set("/vm/link", { ...file("link"), shared: true, inode });
  onShare("7");
  use(chain("/vm/link"));
  onShare("8");
  use(`${chain("/vm/link")} `);
  expect(record()).toMatchObject({ xml: expect.stringMatching(/ $/), disks: [{ inode: "7" }] });
});

test("a former disk keeps the names of its backing images", () => {
  const { world, use, extension } = running();
  use(chain("/vm/overlay", "/vm/db"));
  for (const path of ["/vm/1", "/vm/2"]) {
    world.files.set(path, file(path));
    use(chain(path));
  }
  expect(extension()?.formerBases).toEqual({ "/vm/overlay": ["/vm/db"] });
});

test("a guest's former disks include the image below its snapshots, and the first one through many moves", () => {
  const { world, use, extension } = running();
  use(chain("/vm/overlay", "/vm/db"));
  for (let count = 0; count < 20; count += 1) {
    world.files.set(`/vm/${count}`, file(`${count}`));
    use(chain(`/vm/${count}`));
  }
  expect(extension()?.formerDisks).toEqual(["/vm/db", ...Array.from({ length: 15 }, (_, index) => `/vm/${index + 4}`)]);
});
