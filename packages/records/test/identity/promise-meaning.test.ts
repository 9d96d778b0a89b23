import { describe, expect, test } from "vitest";
import { answersTo, formerGuests, meaningOf, meantRecord } from "../../src/identity/promise-meaning.ts";
import { extended } from "../../src/record-extension.ts";
import { disk } from "../start/fixtures.ts";
import { guest, type HostFacts, identityHost, on, type Promised, stating, succession } from "./identity-host.ts";

type Row = [title: string, records: HostFacts["records"] & {}, db: Promised, meaning: string, more?: HostFacts];

function meaning(facts: HostFacts): string {
  const found = meaningOf(identityHost(facts), "db");
  if (found.is === "known") return `${found.guest.id} of ${found.guest.name}`;
  return found.is === "refused" ? found.why : found.uuid === undefined ? "new" : "new with its own UUID";
}

function check(...[, records, db, expected, more]: Row): void {
  expect(meaning({ ...more, records, policy: { ...more?.policy, db } })).toBe(expected);
}

const removed = { off: "removed" } as const;
const present = guest("db", "a.1");
const kept = guest("db", "a.1", removed);
const deleted = (name: string, id: string, change = {}) =>
  guest(name, id, { off: "deleted", deletedId: id, ...change }, { disks: [], epoch: 5 });
const reused = succession(kept, guest("db", "b.1"));
const old = guest("old", "a.1", { off: "stopped" });
/** The guest a.1 has left the name db. */
const renamed = guest("crm", "a.1", { formerNames: ["db"], renamedFrom: "db" });
const crm = { policy: { crm: { id: "a.1" } } };
const policy = (promise: Promised) => ({ policy: { old: promise } });
const takenId = "it has the id of old; remove its tag berth_id to make it a new guest";
const takenUuid = "it has the UUID of old; give it another one";
const takenDisk = (place: string, whose: string) =>
  `it would start on ${place}, the disk of ${whose}; give it another disk, or start it on that one with \`berth accept-data db\``;

describe("a tagged promise", () => {
  test.each<Row>([
    ["is new without any record", [], { id: "a" }, "new"],
    ["means the guest whose id extends the tag", [present], { id: "a" }, "a.1 of db"],
    ["means its guest whatever disk it names", [kept], { id: "a.1", disks: ["/other"] }, "a.1 of db"],
    ["is new beside another guest with its UUID", [kept], { id: "a.2" }, "new"],
    ["is new beside the present guest of its name", [present], { id: "b" }, "new"],
    ["is new after its guest was deleted with its disks", [deleted("db", "a.1")], { id: "a.1" }, "new"],
    ["means a displaced guest", [reused], { id: "a" }, "a.1 of db"],
    ["means the successor", [reused], { id: "b" }, "b.1 of db"],
    ["means the newest of its guests", [succession(kept, guest("db", "a.2", {}, on("/2")))], { id: "a" }, "a.2 of db"],
    [
      "prefers the guest with its very id",
      [succession(kept, guest("db", "a.1.1", {}, on("/2")))],
      { id: "a.1" },
      "a.1 of db",
    ],
    ["looks past a newer guest that is deleted", [old, deleted("db", "a.2")], { id: "a" }, "a.1 of old"],
    ["means a guest of a name that policy has dropped", [old], { id: "a.1" }, "a.1 of old"],
    ["means a guest whose name has another tag now", [old], { id: "a.1" }, "a.1 of old", policy({ id: "b" })],
    ["means a guest whose name has another UUID now", [old], { id: "a.1" }, "a.1 of old", policy({ uuid: "b" })],
    ["means a guest whose UUID goes to another", [old], { id: "a.1" }, "a.1 of old", policy({ id: "a.2" })],
    ["is refused if it repeats a tag", [old], { id: "a.1" }, takenId, policy({ id: "a" })],
    ["is refused if its guest is promised as down", [old], { id: "a.1" }, takenId, policy({ id: "a", state: "down" })],
    ["is refused if its guest is promised by UUID", [old], { id: "a.1" }, takenId, policy({ uuid: "a" })],
    ["is refused if its guest is promised by name", [old], { id: "a.1" }, takenId, policy({})],
    [
      "is refused if its removed guest is promised by its disk",
      [guest("old", "a.1", removed)],
      { id: "a.1" },
      takenId,
      policy({ disks: ["/a"] }),
    ],
    [
      "means a removed guest whose name is promised with another disk",
      [guest("old", "a.1", removed)],
      { id: "a.1" },
      "a.1 of old",
      policy({ disks: ["/b"] }),
    ],
    [
      "is new if its guest was renamed and deleted",
      [present, deleted("crm", "a.1", renamed.extension)],
      { id: "a" },
      "new",
    ],
  ])("%s", check);
});

describe("a promise that states a UUID", () => {
  const twice = succession(kept, guest("db", "a.2", {}, on("/2")));

  test.each<Row>([
    ["means the guest with it, whatever disk it names", [kept], { uuid: "a", disks: ["/other"] }, "a.1 of db"],
    ["is new if no guest has it", [present], { uuid: "b" }, "new"],
    ["is new after a deletion", [deleted("db", "a.1")], { uuid: "a" }, "new"],
    ["looks past a deleted guest with it", [old, deleted("db", "a.2")], { uuid: "a" }, "a.1 of old"],
    ["means a displaced guest", [reused], { uuid: "a" }, "a.1 of db"],
    ["tells two guests with it apart by its disk", [twice], { uuid: "a", disks: ["/a"] }, "a.1 of db"],
    ["otherwise means the last one", [twice], { uuid: "a", disks: ["/other"] }, "a.2 of db"],
    ["prefers the guest of its name", [present, guest("old", "a.2", {}, { epoch: 9 })], { uuid: "a" }, "a.1 of db"],
    [
      "prefers a newer guest of another name to a displaced one",
      [reused, guest("old", "a.2", {}, { epoch: 9 })],
      { uuid: "a" },
      "a.2 of old",
    ],
    ["renames a guest that policy has dropped", [old], { uuid: "a" }, "a.1 of old"],
    ["renames a guest that is promised as down", [old], { uuid: "a" }, "a.1 of old", policy({ state: "down" })],
    ["is refused while that guest is to run", [old], { uuid: "a" }, takenUuid, policy({})],
  ])("%s", check);
});

describe("after virsh domrename, a promise", () => {
  const domains = { db: "a" };
  const down = { domains, ...policy({ state: "down" }) };
  const left = extended(old, { formerNames: ["db"] });
  const newer = (name: string, change = {}) => guest(name, "a.2", {}, { epoch: 9, ...change });

  test.each<Row>([
    ["means the renamed guest", [old], {}, "a.1 of old", { domains }],
    ["means it although another guest has had the name", [old, guest("db", "b.1")], {}, "a.1 of old", { domains }],
    ["is new on a host without that domain", [old], {}, "new"],
    ["is new while the old name is to run", [old], {}, "new", { domains, ...policy({}) }],
    ["is new if the guest was deleted", [deleted("old", "a.1")], {}, "new", { domains }],
    ["looks past a deleted guest with that UUID", [old, deleted("x", "a.2")], {}, "a.1 of old", { domains }],
    [
      "means a guest with former names that is promised as down",
      [extended(old, { formerNames: ["first"] })],
      {},
      "a.1 of old",
      down,
    ],
    ["means a guest that is promised as down", [old], {}, "a.1 of old", down],
    ["ignores the domain that a renamed guest has left", [left], {}, "new with its own UUID", down],
    [
      "ignores the domain of a guest whose record is missing",
      [succession(old, guest("old", "b.1"))],
      {},
      "new",
      { domains, ...policy({ id: "a", state: "down" }) },
    ],
    ["means its own guest if the domain is that one's", [present, newer("old")], {}, "a.1 of db", { domains }],
    ["ignores the domain of a displaced guest of its name", [reused], {}, "b.1 of db", { domains }],
  ])("%s", check);
});

describe("a promise without a tag or UUID", () => {
  const moved = (extension: object, change: object) => guest("db", "a.1", { ...removed, ...extension }, change);
  const overlaid = moved({}, { disks: [disk("/top", { backing: ["/a"] })] });
  const built = { builtFile: "db.qcow2" };
  const unidentified = (change: object, extension = {}) => guest("db", "a.0", { ...removed, ...extension }, change);

  test.each<Row>([
    ["means the present guest whatever disk it names", [present], { disks: ["/other"] }, "a.1 of db"],
    ["means the present guest beside a displaced one", [reused], { disks: ["/other"] }, "b.1 of db"],
    ["means a removed guest with its first disk", [kept], { disks: ["/a", "/new"] }, "a.1 of db"],
    ["means it by a further disk of that guest", [moved({}, on("/a", "/b"))], { disks: ["/b"] }, "a.1 of db"],
    ["means it by its backing image", [overlaid], { disks: ["/a"] }, "a.1 of db"],
    ["means it by a disk that it has left", [moved({ formerDisks: ["/x"] }, {})], { disks: ["/x"] }, "a.1 of db"],
    ["means it by the disk of its last promise", [moved({}, stating("/x"))], { disks: ["/x"] }, "a.1 of db"],
    ["means it if it names no disk", [moved({}, stating("/a"))], {}, "a.1 of db"],
    ["means it by its built disk in any directory", [moved({}, on("/x/db.qcow2"))], built, "a.1 of db"],
    ["is new with another first disk", [kept], { disks: ["/new"] }, "new"],
    ["is new with the kept disk as a further one", [kept], { disks: ["/new", "/a"] }, "new"],
    ["is new with a built disk of a similar name", [moved({}, on("/x/my-db.qcow2"))], built, "new"],
    ["is new after a deletion", [deleted("db", "a.1")], {}, "new"],
    ["means a displaced guest by its disk", [reused], { disks: ["/a"] }, "a.1 of db"],
    ["means it by its backing image", [succession(overlaid, guest("db", "b.1"))], { disks: ["/a"] }, "a.1 of db"],
    ["means it after its successor's deletion", [succession(kept, deleted("db", "b.1"))], {}, "a.1 of db"],
    ["means the successor that has the kept disk as a further one", [reused], { disks: ["/b", "/a"] }, "b.1 of db"],
    [
      "means the successor that runs on the path that an earlier guest has left",
      [succession(overlaid, guest("db", "b.1", {}, on("/a")))],
      { disks: ["/a"] },
      "b.1 of db",
    ],
    [
      "means the displaced guest if its successor has that disk as a further one",
      [succession(kept, guest("db", "b.1", {}, on("/b", "/a")))],
      { disks: ["/a"] },
      "a.1 of db",
    ],
    [
      "means the displaced guest whose disk its successor has never opened",
      [succession(moved({}, on("/a", "/x")), guest("db", "b.1", { unopened: ["/a"] }, on("/a")))],
      { disks: ["/a"] },
      "a.1 of db",
    ],
    [
      "does not take the successor's last promise for a displaced guest's",
      [succession(kept, { ...deleted("db", "b.1"), ...stating("/b") })],
      { disks: ["/b"] },
      "new",
    ],
    [
      "that names no disk means the last guest whose promise has named none",
      [succession(kept, guest("db", "b.1", {}, stating("/b")))],
      {},
      "a.1 of db",
    ],
    [
      "that names no disk means the successor if both promises have named some",
      [succession(moved({}, stating("/a")), guest("db", "b.1", {}, stating("/b")))],
      {},
      "b.1 of db",
    ],
    ["that names no disk means the successor if neither has", [reused], {}, "b.1 of db"],
    ["means a guest of release 0.5.0 that has left its built disk", [unidentified(stating())], built, "a.0 of db"],
    ["is new if it states a disk instead", [unidentified(stating())], { disks: ["/new"] }, "new"],
    ["is new if that guest had a stated disk", [unidentified(stating("/a"))], built, "new"],
    ["is new if a later release has recorded that guest", [moved({}, stating())], built, "new"],
    [
      "is new if that guest is displaced",
      [succession(unidentified({}), { ...deleted("db", "b.1"), ...stating() })],
      built,
      "new",
    ],
  ])("%s", check);
});

describe("a promise of the name that a guest has left", () => {
  const onBuilt = { ...renamed, ...on("/x/db.qcow2") };
  const whose = "crm, which has had this name";

  test.each<Row>([
    ["is new, with a UUID that is not the renamed guest's", [present, renamed], {}, "new with its own UUID", crm],
    ["is new on a host that has only the renamed guest's record", [renamed], {}, "new with its own UUID", crm],
    ["keeps the name's UUID once that guest is deleted", [deleted("crm", "a.1", renamed.extension)], {}, "new"],
    ["is refused on the renamed guest's disk", [renamed], { disks: ["/a"] }, takenDisk("/a", whose), crm],
    ["is refused on its built disk", [onBuilt], { builtFile: "db.qcow2" }, takenDisk("/x/db.qcow2", whose), crm],
    ["means that guest after a rollback", [present, renamed], { disks: ["/a"] }, "a.1 of crm"],
    ["is new with another disk, once that guest is dropped", [renamed], { disks: ["/b"] }, "new with its own UUID"],
    [
      "keeps its own guest beside a newer one that an early release has renamed",
      [guest("db", "a.0"), guest("old", "a.0", {}, { epoch: 9, ...on("/x") })],
      { disks: ["/a"] },
      "a.0 of db",
    ],
  ])("%s", check);
});

describe("a new guest", () => {
  const keptBuilt = guest("db", "a.1", removed, on("/x/db.qcow2"));
  const refusal = takenDisk("/x/db.qcow2", "an earlier guest of this name");

  test.each<Row>([
    ["is refused if its built disk is a kept one", [keptBuilt], { id: "b", builtFile: "db.qcow2" }, refusal],
    ["may have a built disk of another name", [keptBuilt], { id: "b", builtFile: "db-b.qcow2" }, "new"],
    ["may state a kept disk", [keptBuilt], { id: "b", disks: ["/x/db.qcow2"] }, "new"],
    ["may state the disk of a guest with its UUID", [present], { id: "a.2", disks: ["/a"] }, "new"],
    [
      "may be built where an earlier guest's disk once was",
      [guest("db", "a.1", { ...removed, formerDisks: ["/x/db.qcow2"] })],
      { id: "b", builtFile: "db.qcow2" },
      "new",
    ],
  ])("%s", check);
});

test.each<[string, HostFacts["records"] & {}, string]>([
  ["its last guest", [reused], "b.1 of db"],
  ["no guest after a deletion", [succession(kept, deleted("db", "b.1"))], "new"],
  ["no guest after a rename", [present, renamed], "new with its own UUID"],
  ["no guest without a record", [], "new"],
])("a name that policy does not promise stands for %s", (_, records, expected) => {
  expect([meaning({ records, policy: {} }), meaning({ records })]).toEqual([expected, expected]);
});

describe("the name's record", () => {
  test.each<[string, HostFacts["records"] & {}, Promised | undefined, boolean, HostFacts?]>([
    ["does not exist", [], {}, false],
    ["is of the usual guest", [present], {}, true],
    ["has the promise's tag", [present], { id: "a" }, true],
    ["has another tag", [present], { id: "a.2" }, false],
    ["has another UUID", [present], { uuid: "b" }, false],
    ["is of a removed guest with the promise's disk", [kept], { disks: ["/a"] }, true],
    ["is of a removed guest with another disk", [kept], { disks: ["/b"] }, false],
    ["is of a deleted guest", [deleted("db", "a.1")], {}, false],
    ["is the successor's after a rollback", [reused], { disks: ["/a"] }, false],
    ["is an outdated copy", [present, renamed], {}, false, crm],
    ["is another guest's than the renamed domain", [old, guest("db", "b.1")], {}, false, { domains: { db: "a" } }],
    [
      "is that of another guest with the UUID",
      [present, guest("old", "a.2", {}, on("/2"))],
      { uuid: "a", disks: ["/2"] },
      false,
    ],
    ["is the successor's of a renamed guest", [guest("db", "b.1"), renamed], { disks: ["/a"] }, false],
    [
      "is of a deletion, although the guest was restored under another name",
      [deleted("db", "a.1"), { ...renamed, epoch: 9 }],
      { id: "a.1" },
      false,
    ],
  ])("counts for its promise or not if it %s", (_, records, db, isMeant, more) => {
    const host = identityHost({ ...more, records, policy: { ...more?.policy, ...(db && { db }) } });
    expect(meantRecord(host, "db")).toBe(isMeant ? host.records.get("db") : undefined);
  });

  test.each([{}, { id: "a" }, { uuid: "a" }])("of the usual guest is found without a search: %j", (db) => {
    const host = identityHost({ records: [present], policy: { db } });
    const wantedState = () => expect.unreachable();
    expect(meantRecord({ ...host, wantedState }, "db")).toEqual(present);
  });
});

test.each<[string, HostFacts["records"] & {}, HostFacts["policy"], string[]]>([
  ["a promised guest", [present], { db: {} }, []],
  ["a dropped guest", [present], {}, ["a.1"]],
  ["a guest that is promised as deleted", [present], { db: { id: "a", state: "removed" } }, ["a.1"]],
  ["a removed guest whose name has a new promise", [kept], { db: { id: "b" } }, ["a.1"]],
  ["a displaced guest", [reused], { db: { id: "b" } }, ["a.1"]],
  ["a successor after a rollback", [reused], { db: { id: "a" } }, ["b.1"]],
  ["a guest that is about to be renamed", [present], crm.policy, []],
  ["a renamed guest that is dropped", [present, renamed], {}, ["a.1"]],
  ["a guest that an early release has renamed", [guest("old", "a.0"), guest("db", "a.0")], { db: {} }, []],
])("the former guests of a fleet with %s are listed once each", (_, records, promises, ids) => {
  const host = identityHost({ records, policy: promises });
  expect(formerGuests(host, host.records.guests).map(({ id }) => id)).toEqual(ids);
});

test.each([
  ["a.1", "a.1", true],
  ["a.1", "a", true],
  ["a.12", "a.1", false],
  ["a", "a.1", false],
])("the id %s answers to the tag %s: %s", (id, tag, expected) => expect(answersTo(id, tag)).toBe(expected));
