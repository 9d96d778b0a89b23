import { expect, test } from "vitest";
import { Renames } from "../../src/identity/renames.ts";
import { RecordStore } from "../../src/record-store.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { call, immediately, run } from "../../src/task.ts";
import { record, uuid } from "../start/fixtures.ts";
import { plainPolicy } from "./fixed-ports.ts";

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
