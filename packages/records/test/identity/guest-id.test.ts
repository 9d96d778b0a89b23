import { describe, expect, test } from "vitest";
import { identify } from "../src/guest-id.ts";
import type { RecordExtension } from "../src/record-extension.ts";
import { idOf, type StateRecord } from "../src/state-record.ts";
import { file, running, stopped } from "./recorder/recorded-guest.ts";
import { domainXml, recordingHost } from "./recorder/recording-host.ts";

const disk = (place: string, ids = [place]) => ({ source: { place }, backing: [], ids, shared: true });
const record = (extension: RecordExtension, disks = [disk("/a")], uuid = "u") =>
  ({ guest: "db", uuid, disks, firmware: [], extension }) as unknown as StateRecord;
const removed = record({ id: "old", off: "removed" }, [disk("/a"), disk("/b")]);
const displaced = [{ id: "first", uuid: "v", disks: ["/first"], earlierDisks: [] }] as never;

describe("the next record", () => {
  test.each([
    ["of no guest", record({}), undefined, "new"],
    ["of a guest on other disks", record({}, [disk("/c")]), record({ id: "old" }), "old"],
    ["of a guest from an earlier release", record({}), record({}), undefined],
    ["with another UUID", record({}, [disk("/a")], "v"), record({ id: "old" }), "new"],
    ["of a deletion", record({ id: "old", off: "deleted" }), removed, undefined],
    ["after a deletion", record({}), record({ off: "deleted" }), "new"],
    ["after the kept file was rewritten", record({ off: "removed", deletedEpoch: 4 }), removed, "new"],
    ["on a disk that a removal has kept", record({}, [disk("/b")]), removed, "old"],
    ["on that disk under another path", record({}, [disk("/moved", ["/a"])]), removed, "old"],
    ["on another file at that path", record({}, [disk("/a", ["other"])]), removed, "new"],
    ["with the kept disk as a further one", record({}, [disk("/c"), disk("/a")]), removed, "new"],
    ["on the kept path, which cannot be inspected", record({}, [disk("/a", [])]), removed, "old"],
    ["on another path that cannot be inspected", record({}, [disk("/c", [])]), removed, "new"],
    [
      "on a kept path that was never inspected",
      record({}),
      record({ id: "old", off: "removed" }, [disk("/a", [])]),
      "old",
    ],
    ["without disks after a removal", record({}, []), removed, "old"],
    ["after the removal of a guest without disks", record({}), record({ id: "old", off: "removed" }, []), "old"],
    [
      "on other disks, some records after a removal",
      record({}, [disk("/c")]),
      record({ id: "old", wasRemoved: true }),
      "new",
    ],
    ["of a displaced guest", record({}, [disk("/first")], "v"), record({ id: "old", displaced }), "first"],
  ])("%s has the right id", (_, next, last, id) => expect(identify(next, last, () => "new").id).toBe(id));

  test("remembers a removal until the guest has run again", () => {
    const wasRemoved = (next: StateRecord, last: StateRecord) => identify(next, last, () => "new").wasRemoved;
    expect(wasRemoved(record({ off: "wanted" }), removed)).toBe(true);
    expect(wasRemoved(record({}), removed)).toBeUndefined();
    expect(wasRemoved(record({ off: "stopped" }), record({}))).toBeUndefined();
  });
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
  expect([record(), next.records.get("db1")].map((each) => each?.extension?.id)).toEqual(["id 1", "first"]);
  expect(next.records.get("db1")?.host).toBe("h1");
});

test.each([
  ["/vm/db", "id 1"],
  ["/vm/new", "id 2"],
])("after a removal, a guest on %s has %s", (disk, id) => {
  const { world, tick, extension } = stopped();
  Object.assign(world, { wanted: "removed", inactive: undefined });
  tick();
  world.wanted = "down";
  tick();
  world.files.set("/vm/new", file("new"));
  world.inactive = domainXml({ disk });
  tick();
  expect(extension()).toMatchObject({ id, off: "stopped" });
});

test("a restored guest has the id that it is given, and otherwise a new one", () => {
  const { recorder, finish, extension } = stopped();
  finish(recorder.home.recordRestore("db1", 0, "saved"));
  expect(extension()?.id).toBe("saved");
  finish(recorder.home.recordRestore("db1", 0));
  expect(extension()?.id).toBe("id 2");
});
