import { versionUnder } from "@berth/claims";
import { describe, expect, test } from "vitest";
import { Renames } from "../../src/identity/renames.ts";
import { RecordStore } from "../../src/record-store.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { call, immediately, run, type Task } from "../../src/task.ts";
import { record, tpm, uuid } from "../start/fixtures.ts";
import { plainPolicy } from "./fixed-ports.ts";
import { guest, type HostFacts, identityHost, on, succession } from "./identity-host.ts";

const former = record({ guest: "old", epoch: 7, applied: true, extension: { off: "stopped" } });

function follow(stored: readonly StoredRecord[], { old = "removed", self = "h1", view = {}, isDraft = false } = {}) {
  const nothing = () => immediately(() => {});
  const records = new RecordStore({ write: isDraft ? () => call<void>(() => {}) : nothing, remove: nothing }, stored);
  if (isDraft) run(records.offer({ ...former, serial: 2 }));
  const seen: string[] = [];
  const renames = new Renames(
    {
      ...plainPolicy,
      self,
      records,
      guest: () => view as never,
      wantedState: (guest) => (guest === "old" ? old : "running") as never,
      guestsWithUuid: () => ["new"],
      promisedUuid: (guest) => (guest === "new" ? uuid : undefined),
      recordChanged: () => seen.push("changed"),
    },
    () => seen.push("published"),
  );
  renames.follow();
  return { renamed: records.get("new"), seen, renames };
}

test("the new name gets the record, which its author publishes", () => {
  const { renamed, seen, renames } = follow([former]);
  expect(renamed).toMatchObject({
    epoch: 7,
    applied: true,
    xml: expect.stringContaining("<name>new<"),
    extension: { renamedFrom: "old", formerNames: ["old"] },
  });
  expect([seen, renames.formerNames(["new"])]).toEqual([["published", "changed"], ["old"]]);
  expect(follow([former], { self: "h2" })).toMatchObject({ renamed: { applied: false }, seen: ["changed"] });
});

test.each(["running", "down"])("a guest that policy still wants %s was copied, not renamed", (old) => {
  expect(follow([former], { old }).renamed).toBeUndefined();
});

test("a rename under an earlier release does not bring the old state back", () => {
  expect(follow([former, record({ guest: "new" })]).renamed?.epoch).toBe(1);
  expect(follow([record({ guest: "old", epoch: 7 })]).renamed).toBeUndefined();
});

test("an earlier release's record is used if the new name's register requires it", () => {
  const view = { requiredRecord: { epoch: 7, serial: 1, host: "h1" } };
  expect(follow([record({ guest: "old", epoch: 7 })], { view }).renamed?.epoch).toBe(7);
});

test("only the home replaces the record of a stopped guest that had the new name", () => {
  const other = (extension: object) =>
    record({ guest: "new", uuid: "other", epoch: 9, serial: 4, host: "h3", extension });
  expect(follow([former, other({ off: "stopped" })]).renamed).toMatchObject({
    uuid: former.uuid,
    epoch: 9,
    serial: 5,
    extension: { formerUuids: ["other"] },
  });
  expect(follow([former, other({ off: "stopped" })], { self: "h2" }).renamed?.uuid).toBe("other");
  expect(follow([former, other({})]).renamed?.uuid).toBe("other");
});

test("an author copies its record only once that is durable", () => {
  expect(follow([former], { isDraft: true }).renamed).toBeUndefined();
  expect(follow([former], { isDraft: true, self: "h2" }).renamed?.serial).toBe(2);
});

test.each([
  [7, []],
  [8, ["published", "changed"]],
])("a copy of epoch 7 is renewed only by a later record: epoch %i", (epoch, seen) => {
  expect(follow([{ ...former, epoch }, follow([former]).renamed as StoredRecord]).seen).toEqual(seen);
});

test.each([
  ["down", ["old"]],
  ["running", []],
])("peers are asked for a former name that policy wants %s: %j", (old, names) => {
  expect(follow([former], { old }).renames.formerNames(["new"])).toEqual(names);
});

function renamesOn(facts: HostFacts) {
  const [host, seen] = [identityHost(facts), [] as string[]];
  const renames = new Renames({ ...host, recordChanged: (name) => seen.push(`changed ${name}`) }, ({ guest }) =>
    seen.push(`published ${guest}`),
  );
  /** Returns the record of db after the work. */
  const after = (work: Task) => {
    run(work);
    return host.records.get("db");
  };
  const followed = (names?: string[]) => after(immediately(() => renames.follow(names)));
  return { renames, seen, after, followed };
}

const version = (epoch: number, serial = 1, host = "h1") => ({ epoch, serial, host });
const owned = (owner: string | null, epoch = 1) => ({ claim: { owner, epoch } as never });
const tagged = { db: { id: "a" } };
const old = guest("old", "a.1", { off: "stopped" }, version(3, 4));
const other = guest("db", "b.1", { off: "stopped" }, version(7, 9, "h2"));

describe("a copy under the new name", () => {
  test("has that name in the definition and in the policy in force", () => {
    const policy = { stated: old.xml, applied: old.xml };
    const xml = old.xml.replace("old", "db");
    const copyOf = (change: object) => renamesOn({ records: [{ ...old, ...change }], policy: tagged }).followed();
    expect(copyOf({ policy })).toMatchObject({ xml, policy: { stated: xml, applied: xml } });
    expect(copyOf({ policy: { stated: old.xml } })?.policy).toEqual({ stated: xml });
    expect(copyOf({})).not.toHaveProperty("policy");
  });

  test("counts as applied only if its original does", () => {
    expect(renamesOn({ records: [{ ...old, applied: false }], policy: tagged }).followed()?.applied).toBe(false);
  });

  test("leaves the displaced guests with their names", () => {
    const earlier = succession(guest("old", "c.1"), old);
    const held = { ...succession(other, guest("db", "a.1")), epoch: 2 };
    const records = [{ ...earlier, extension: { ...earlier.extension, formerNames: ["db"] } }, held];
    const { displaced, formerNames } = renamesOn({ records, policy: tagged }).followed()?.extension ?? {};
    expect([displaced?.map(({ id }) => id), formerNames]).toEqual([["b.1"], ["old"]]);
  });

  test.each<[string, HostFacts["policy"], HostFacts["views"], boolean]>([
    ["has another UUID", { old: { uuid: "c" } }, {}, true],
    ["is promised as down", { old: { state: "down" } }, {}, false],
    [
      "is down, and named by the register",
      { old: { state: "down" } },
      { db: { requiredRecord: versionUnder("old", old) } },
      true,
    ],
    [
      "is down, and the register names another",
      { old: { state: "down" } },
      { db: { requiredRecord: versionUnder("x", old) } },
      false,
    ],
    ["is down, and the register has its version", { old: { state: "down" } }, { db: { requiredRecord: old } }, true],
    [
      "is down, and the register has another epoch",
      { old: { state: "down" } },
      { db: { requiredRecord: version(2) } },
      false,
    ],
    [
      "is down, and the register has another host",
      { old: { state: "down" } },
      { db: { requiredRecord: version(3, 4, "h2") } },
      false,
    ],
  ])("is made or not if the old name %s", (_, policy, views, isMade) => {
    const facts = { records: [old], policy: { ...policy, db: { uuid: "a" } }, ...(views && { views }) };
    expect(renamesOn(facts).followed() !== undefined).toBe(isMade);
  });

  test("is not renewed for a register that it satisfies, while the old name is promised", () => {
    const records = [{ ...old, serial: 5 }, guest("db", "a.1", { formerNames: ["old"] }, version(3, 4))];
    const policy = { old: { state: "down" }, db: { uuid: "a" } } as const;
    expect(renamesOn({ records, policy, views: { db: { requiredRecord: old } } }).followed()?.serial).toBe(4);
  });

  test("replaces the outdated record of a name to which its guest returns, whichever record has changed", () => {
    const records = [guest("db", "a.1", { off: "stopped" }), guest("old", "a.1", { formerNames: ["db"] }, version(3))];
    for (const name of ["db", "old"])
      expect(renamesOn({ records, policy: { db: {} } }).followed([name])).toMatchObject({ epoch: 3 });
  });

  test("is not copied back while the original has the same version", () => {
    const records = [guest("db", "a.1"), guest("crm", "a.1", { formerNames: ["db"], renamedFrom: "db" })];
    const { followed, seen } = renamesOn({ records, policy: tagged });
    followed();
    expect(seen).toEqual([]);
  });

  test("is not made for a name that policy deletes", () => {
    const records = [guest("db", "a.1", { off: "stopped" }), guest("old", "a.1", { formerNames: ["db"] }, version(3))];
    expect(renamesOn({ records, policy: { db: { id: "a", state: "removed" } } }).followed()?.epoch).toBe(1);
  });
});

describe("the record of a name that another guest has had", () => {
  test.each<[string, Partial<HostFacts>, boolean]>([
    ["both are off", {}, true],
    ["the other's record is from an early release", { records: [old, guest("db", "b.0", {}, version(7))] }, true],
    ["the name is released", { views: { db: owned(null) } }, true],
    ["the name is claimed", { views: { db: owned("h2") } }, false],
    ["the name's register has a newer record", { views: { db: { requiredRecord: version(8) } } }, false],
    ["the renamed guest may still run", { records: [guest("old", "a.1"), other] }, false],
  ])("is replaced on the home or not if %s", (_, facts, isReplaced) => {
    const { followed } = renamesOn({ records: [old, other], policy: tagged, ...facts });
    expect(followed()?.uuid).toBe(isReplaced ? "a" : "b");
  });

  test("is replaced by the owner under its claim, and keeps the guest's home", () => {
    const records = [old, { ...other, extension: { ...other.extension, formerUuids: ["a", "c"] } }];
    const { renames, after, seen } = renamesOn({ self: "h3", records, policy: tagged, views: { db: owned("h3", 8) } });
    expect(after(renames.takeName("db"))).toMatchObject({
      ...version(8, 10),
      applied: false,
      extension: { id: "a.1", formerUuids: ["b", "c"], displaced: [{ id: "b.1" }] },
    });
    expect(seen).toEqual(["published db", "changed db"]);
  });

  const claimOf = (required: object) => ({ record: { version: required as never, isPending: false } });

  test.each<[string, HostFacts["views"] & {}, boolean]>([
    ["is released", { old: owned(null) }, true],
    ["is claimed", { old: owned("h1") }, false],
    ["has lost its UUID to the new claim", { old: owned("h1"), db: claimOf(versionUnder("old", old)) }, true],
    ["has a newer record", { old: { requiredRecord: version(3, 5) } }, false],
  ])("is replaced by the owner or not if the former name %s", (_, views, isReplaced) => {
    const { renames, after } = renamesOn({ self: "h3", records: [old, other], policy: tagged, views });
    expect(after(renames.takeName("db"))?.uuid).toBe(isReplaced ? "a" : "b");
  });

  test.each<[string, StoredRecord[]]>([
    ["has no record", [old]],
    ["has an outdated copy of the guest's record", [old, guest("db", "a.1", { formerNames: ["old"] })]],
    ["is promised for a new guest", [other]],
  ])("is not taken by the owner if the name %s", (_, records) => {
    const { renames, after, seen } = renamesOn({ records, policy: tagged });
    after(renames.takeName("db"));
    expect(seen).toEqual([]);
  });
});

describe("a displaced guest", () => {
  const shared = tpm({ path: "/shared/vars", shared: true });
  const first = guest("db", "a.1", {}, { ...version(3, 4), firmware: [tpm(), shared] });
  const reused = succession(first, other);
  const facts = { records: [reused], setAside: [first], policy: tagged };

  test("returns on its home, where its local firmware state is then installed from the record", () => {
    const { followed, seen } = renamesOn(facts);
    expect(followed()).toMatchObject({
      ...version(7, 10),
      applied: false,
      firmware: [{ ids: [] }, shared],
      extension: { id: "a.1", off: "wanted", isReturning: true, displaced: [{ id: "b.1" }] },
    });
    expect([followed()?.extension?.formerNames, seen]).toEqual([undefined, ["published db", "changed db"]]);
  });

  test("returns by its disk once its successor is off", () => {
    expect(renamesOn({ ...facts, policy: { db: { disks: ["/a"] } } }).followed()?.uuid).toBe("a");
  });

  test("returns on another host only under that host's claim", () => {
    const { renames, followed, after } = renamesOn({ ...facts, self: "h3", views: { db: owned("h3", 8) } });
    expect([followed()?.uuid, after(renames.takeName("db"))?.uuid]).toEqual(["b", "a"]);
  });

  test.each<[string, Partial<HostFacts>]>([
    ["its record is missing", { setAside: [] }],
    [
      "its successor has used its disk",
      { records: [succession(first, { ...other, host: first.host, ...on("/b", "/a") })] },
    ],
  ])("does not return if %s", (_, change) => {
    const { renames, followed, after } = renamesOn({ ...facts, ...change });
    expect([followed()?.uuid, after(renames.takeName("db"))?.uuid]).toEqual(["b", "b"]);
  });

  test.each([{ id: "b" }, {}])("returns under another name while its successor is promised with %j", (successor) => {
    const earlier = guest("old", "a.1", {}, version(3, 4));
    const records = [succession(earlier, guest("old", "b.1"))];
    const { followed, renames } = renamesOn({ records, setAside: [earlier], policy: { ...tagged, old: successor } });
    expect(renames.formerNames(["db"])).toEqual(["old"]);
    expect(followed()?.extension).toEqual({ id: "a.1", off: "wanted", isReturning: true, formerNames: ["old"] });
  });
});

describe("a register that names a later guest's record of the former name", () => {
  const copy = guest("db", "a.1", { formerNames: ["old"] }, version(3, 4));
  const later = succession(old, guest("old", "b.1", {}, version(8)));
  const required = versionUnder("old", later);

  test("makes the owner raise the guest's record above it", () => {
    const { renames, after, seen } = renamesOn({ self: "h3", records: [copy, later], policy: tagged });
    expect(after(renames.outrank("db", required))).toEqual({ ...copy, ...version(8, 5) });
    after(renames.outrank("db", required));
    expect(seen).toEqual(["published db", "changed db"]);
  });

  test.each<[string, StoredRecord[], HostFacts["policy"]]>([
    ["that record is missing", [copy], tagged],
    ["the name is promised for a new guest", [copy, later], { db: { id: "c" } }],
  ])("raises no record if %s", (_, records, policy) => {
    const { renames, after } = renamesOn({ records, policy });
    expect(after(renames.outrank("db", required))).toEqual(copy);
  });
});

const moved = guest("crm", "a.1", { formerNames: ["db"], renamedFrom: "db" });

test.each<[string, StoredRecord[], HostFacts["policy"], boolean]>([
  ["there is none", [moved], {}, false],
  ["its guest is promised", [guest("db", "a.1")], tagged, false],
  ["its guest is dropped", [guest("db", "a.1")], {}, false],
  ["its guest is promised under another name", [guest("db", "a.1")], { crm: { id: "a" } }, true],
  ["another guest with its UUID is promised", [guest("db", "a.1")], { crm: { id: "a.2" } }, false],
  [
    "another known guest with its UUID is promised",
    [guest("db", "a.1"), guest("crm", "a.2")],
    { crm: { id: "a.2" } },
    false,
  ],
  ["its guest was renamed and dropped", [guest("db", "a.1"), moved], {}, true],
  [
    "its guest was renamed, and is deleted under both names",
    [guest("db", "a.1"), moved],
    { db: { id: "a", state: "removed" } },
    true,
  ],
  ["its guest was renamed, and the name has a new promise", [guest("db", "a.1"), moved], { db: { id: "b" } }, true],
  ["its guest was renamed, and has returned", [guest("db", "a.1"), moved], tagged, false],
  ["it is that of a renamed guest's dropped successor", [guest("db", "b.1"), moved], {}, false],
])("a name's record is an outdated copy or not if %s", (_, records, policy, hasMoved) => {
  expect(renamesOn({ records, policy }).renames.hasMoved("db")).toBe(hasMoved);
});

test.each<[string, StoredRecord, HostFacts["policy"], boolean]>([
  ["its UUID under another name", old, tagged, true],
  ["its UUID under its own name", old, { old: { id: "a" } }, false],
  ["its UUID for a deletion", old, { db: { id: "a", state: "removed" } }, false],
  ["a former name of its guest", moved, { db: {} }, true],
  ["the UUID of a guest that it has displaced", succession(old, guest("old", "b.1")), tagged, true],
])("an unpromised record is wanted or not if policy has %s", (_, record, policy, isWanted) => {
  expect(renamesOn({ policy }).renames.mayBeRenamed(record)).toBe(isWanted);
});

test("peers are asked for no name whose record tells of another guest with the promised UUID", () => {
  const policy = { db: { id: "a.2" }, web: {} };
  expect(renamesOn({ records: [old], policy }).renames.formerNames(["db"])).toEqual([]);
  expect(renamesOn({ records: [succession(old, guest("old", "b.1"))], policy }).renames.formerNames(["web"])).toEqual(
    [],
  );
});

test("no promise is read for a name without a record, or for one that no guest has left", () => {
  const host = identityHost({ records: [old], policy: { old: {} } });
  const renames = new Renames({ ...host, promisedId: () => expect.unreachable(), recordChanged() {} }, () => {});
  expect([renames.successorOf(undefined), renames.hasMoved("old")]).toEqual([undefined, false]);
});
