import { type StateVersion, versionUnder } from "@berth/claims";
import { expect, test } from "vitest";
import { hasRequiredRecord } from "../../src/identity/required-record.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { guest, identityHost, succession } from "./identity-host.ts";

const version = (epoch: number, serial = 1) => ({ epoch, serial, host: "h1" });
const last = guest("old", "a.1", {}, version(3, 4));
/** Another guest has had the former name since, up to epoch 8. */
const successor = succession(last, guest("old", "b.1", {}, version(8)));
const copy = (serial: number) => guest("db", "a.1", { formerNames: ["old"] }, version(3, serial));
const underOld = versionUnder("old", version(8));

test.each<[string, StoredRecord[], StateVersion | undefined, boolean]>([
  ["requires none", [], undefined, true],
  ["names a record that is missing", [], version(3), false],
  ["names the record", [copy(4)], version(3, 4), true],
  ["names a newer record", [copy(4)], version(3, 5), false],
  ["names a version that only another name has reached", [copy(4), successor], version(8), false],
  ["names the former name's record, which confirms the guest's", [copy(4), successor], underOld, true],
  ["names that record, which shows the guest's to be outdated", [copy(3), successor], underOld, false],
  ["names that record, which is missing", [copy(4)], underOld, false],
  ["names that record, which is outdated", [copy(4), { ...successor, epoch: 7 }], underOld, false],
  ["names that record, which does not know the guest", [guest("db", "a.2"), successor], underOld, false],
  ["names the record of yet another name", [copy(4), successor], versionUnder("first", version(8)), false],
])("a host has the required record or not if the register %s", (_, records, required, expected) => {
  expect(hasRequiredRecord(identityHost({ records }), "db", required)).toBe(expected);
});
