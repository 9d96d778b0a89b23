import { type StateVersion, versionAfterRename, versionUnder } from "@berth/claims";
import { expect, test } from "vitest";
import { hasRequiredRecord } from "../../src/identity/required-record.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { guest, identityHost, succession } from "./identity-host.ts";

const version = (epoch: number, serial = 1, host = "h1") => ({ epoch, serial, host });
const last = guest("old", "a.1", {}, version(3, 4));
/** Another guest has had the former name since, up to epoch 8. */
const successor = succession(last, guest("old", "b.1", {}, version(8, 1, "h2")));
const renamed = { formerNames: ["old"], renamedFrom: "old" };
const copy = (serial: number) => guest("db", "a.1", renamed, version(3, serial));
/** Another guest has had the new name, up to epoch 9. */
const predecessor = guest("db", "c.1", {}, version(9));
const raised = (host: string, change = {}) =>
  guest("db", "a.1", { ...renamed, formerUuids: ["c"], ...change }, version(9, 2, host));
const ran = guest("db", "a.1", { formerNames: ["old"], formerUuids: ["c"] }, version(10, 3, "h2"));
const [underOld, underReused] = [versionUnder("old", last), versionUnder("old", successor)];
const both = versionAfterRename(predecessor, underOld);

type Row = [string, StoredRecord[], StateVersion | undefined, boolean];

function check(...[, records, required, expected]: Row): void {
  expect(hasRequiredRecord(identityHost({ records, policy: { db: { id: "a" } } }), "db", required)).toBe(expected);
}

test.each<Row>([
  ["requires none", [], undefined, true],
  ["names a record that is missing", [], version(3), false],
  ["names the record", [copy(4)], version(3, 4), true],
  ["names a newer record", [copy(4)], version(3, 5), false],
  ["names a version that only another name has reached", [copy(4), successor], version(8), false],
])("a host has the required record or not if the register %s", check);

test.each<Row>([
  ["that record and its copy", [last, copy(4)], underOld, true],
  ["only that record", [last], underOld, true],
  ["only its copy", [copy(4)], underOld, true],
  ["only an outdated copy", [copy(3)], underOld, false],
  ["only an outdated record", [{ ...last, serial: 3 }], underOld, false],
  ["only a newer record of another guest under the new name", [predecessor], underOld, false],
  ["a later guest's record, which confirms the copy", [successor, copy(4)], underReused, true],
  ["that record, which shows the copy to be outdated", [successor, copy(3)], underReused, false],
  ["the copy without that record", [copy(4)], underReused, false],
  ["the copy and an outdated record of that guest", [{ ...successor, epoch: 7 }, copy(4)], underReused, false],
  ["the record of yet another name", [successor, copy(4)], versionUnder("first", successor), false],
  ["the record of a name whose guest has never run", [guest("old", "b.1", {}, version(8))], underReused, true],
])("if the register names a former name's record, a host has what it needs or not with %s", check);

test.each<Row>([
  ["both records", [last, predecessor], both, true],
  ["an outdated record of the former name", [{ ...last, serial: 3 }, predecessor], both, false],
  ["an outdated record of the new name", [last, { ...predecessor, epoch: 8 }], both, false],
  ["the copy that the home has made", [last, raised("h1")], both, true],
  ["that copy alone", [raised("h1")], both, false],
  ["the copy that an earlier home has made", [last, raised("h2")], both, false],
  ["the record of a run under the new name", [last, ran], both, true],
  ["that record alone", [ran], both, true],
])("if the new name has been used too, a host has what it needs or not with %s", check);
