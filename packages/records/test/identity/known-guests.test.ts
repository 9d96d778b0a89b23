import { describe, expect, test } from "vitest";
import { displacedOf, guestsNamed, guestsOfUuid, placesOf } from "../../src/identity/known-guests.ts";
import { type DisplacedGuest, extended } from "../../src/record-extension.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { disk } from "../start/fixtures.ts";
import { guest, type HostFacts, identityHost, on, succession } from "./identity-host.ts";

const named = (facts: HostFacts, name = "db") => guestsNamed(identityHost(facts), name);
const listed = (records: readonly StoredRecord[]) =>
  named({ records }).map(({ id, name, state }) => `${id} ${name} ${state}`);

const first = guest("db", "a.1", { off: "removed" }, { epoch: 3, serial: 4 });
const reused = succession(first, guest("db", "b.1"));
const copy = (change = {}) => ({ ...first, guest: "crm", extension: { id: "a.1", formerNames: ["db"], ...change } });
/** As release 0.5.0 writes it. */
const summary = (uuid: string, change: Partial<DisplacedGuest> = {}): DisplacedGuest => ({
  ...{ uuid, host: "h1", disks: [`/${uuid}`], earlierDisks: [], firmware: [] },
  ...{ hasStatedDisks: true, intactOn: "its host", ...change },
});

test.each<[string, StoredRecord[], string[]]>([
  ["no record", [], []],
  ["a stopped guest", [guest("db", "a.1", { off: "stopped" })], ["a.1 db present"]],
  ["a removed guest", [first], ["a.1 db removed"]],
  ["a deleted guest", [guest("db", "a.0", { off: "deleted", deletedId: "a.1" })], ["a.1 db deleted"]],
  [
    "three guests",
    [succession(reused, guest("db", "c.1"))],
    ["c.1 db present", "b.1 db displaced", "a.1 db displaced"],
  ],
  [
    "a displaced guest without disks",
    [guest("db", "b.1", { displaced: [summary("a", { disks: [] })] })],
    ["b.1 db present", "a.0 db deleted"],
  ],
  ["only a renamed guest's record", [copy()], ["a.1 crm present"]],
  ["a copy with the version of its original", [first, copy({ renamedFrom: "db" })], ["a.1 crm present"]],
  ["that copy, stored first", [copy({ renamedFrom: "db" }), first], ["a.1 crm present"]],
  [
    "an original that is newer than its copy",
    [{ ...first, serial: 5 }, copy({ renamedFrom: "db" })],
    ["a.1 db removed"],
  ],
  [
    "a displaced guest that runs under another name",
    [reused, { ...copy(), epoch: 9 }],
    ["b.1 db present", "a.1 crm present"],
  ],
  [
    "a displaced guest that was restored under another name",
    [reused, guest("crm", "a.1", {}, { epoch: 9 })],
    ["b.1 db present", "a.1 crm present"],
  ],
  [
    "a record that an early release has left behind at a rename",
    [guest("db", "a.0"), guest("old", "a.0", {}, { epoch: 9 })],
    ["a.0 db present"],
  ],
])("the guests of a name with %s appear once each, in their newest state", (_, records, expected) => {
  expect(listed(records)).toEqual(expected);
});

test("the guests of a UUID are listed newest first, without the others of their records", () => {
  const records = [succession(reused, guest("db", "a.2", {}, on("/2"))), guest("crm", "a.3", {}, { epoch: 4 })];
  expect(guestsOfUuid(identityHost({ records }), "a").map(({ id }) => id)).toEqual(["a.2", "a.3", "a.1"]);
});

describe("a record that was set aside", () => {
  const recordOf = (held: StoredRecord, setAside: StoredRecord, self = "h2") =>
    named({ self, records: [held], setAside: [setAside] })[1]?.record;

  test.each([
    ["is the guest's last", first, true],
    ["is newer than its successor knows", { ...first, serial: 5 }, true],
    ["is outdated", { ...first, serial: 3 }, false],
    ["is that of another guest with the UUID", extended(first, { id: "a.2" }), false],
  ])("counts or not if it %s", (_, setAside, counts) => {
    expect(recordOf(reused, setAside)).toBe(counts ? setAside : undefined);
  });

  test.each([
    ["on the guest's home", guest("db", "a.0"), "h1", true],
    ["on another host", guest("db", "a.0"), "h2", false],
    ["with other disks", guest("db", "a.0", {}, on("/old")), "h1", false],
    ["with another UUID", guest("db", "c.0", {}, on("/a")), "h1", false],
  ])("by release 0.5.0 counts or not %s", (_, setAside, self, counts) => {
    const held = guest("db", "b.0", { displaced: [summary("a")] });
    expect(recordOf(held, setAside, self)).toBe(counts ? setAside : undefined);
  });
});

test.each([
  ["b", ["a", "c"], ["a.0", "c.0"]],
  ["a", ["a", "c"], ["a.d0", "c.0"]],
  ["b", ["c", "a", "a"], ["c.0", "a.d1", "a.0"]],
])("the guests that release 0.5.0 has displaced get distinct ids: %s after %j", (uuid, earlier, ids) => {
  const held = guest("db", `${uuid}.0`, { displaced: earlier.map((each) => summary(each)) });
  expect(displacedOf(held).map(({ id }) => id)).toEqual(ids);
});

test("a guest's places include its backing images, also once it is displaced", () => {
  const overlaid = { ...first, disks: [disk("/top", { backing: ["/a"] })] };
  for (const held of [overlaid, succession(overlaid, guest("db", "b.1"))])
    expect(
      named({ records: [held] })
        .map(placesOf)
        .at(-1),
    ).toEqual(["/top", "/a"]);
});
