import { expect, test } from "vitest";
import { isAdoptable, ownerObstacle, removeOrRefusal, volumeOwner } from "../../../src/jobs/storage/volume-removal.ts";
import { call, type Task } from "../../../src/task.ts";
import { FileModel } from "./file-model.ts";

const returns =
  <Value>(value: Value) =>
  () =>
    call<Value>((done) => done({ ok: true, value }));
const fails = (message: string) => () => call<never>((done) => done({ ok: false, error: new Error(message) }));
const complete = <Value>(task: Task<Value>) => new FileModel().complete(task);

test.each([
  [["ours"], false, "this-fleet"],
  [[], true, "this-fleet"],
  [[], false, "unknown"],
  [["theirs"], true, "other-fleet"],
  [["ours", "theirs"], true, "other-fleet"],
])("a volume with the marks %j and a history (%s) has the owner %s", (marks, isInHistory, owner) => {
  expect(complete(volumeOwner({ marks: returns(marks), isInHistory: returns(isInHistory) }, "ours"))).toBe(owner);
});

test.each([
  [[], true, true],
  [[], false, false],
  [["ours"], true, false],
  [["theirs"], true, false],
])("a volume with the marks %j and a history (%s) is adopted: %s", (marks, isInHistory, isAdopted) => {
  expect(complete(isAdoptable({ marks: returns(marks), isInHistory: returns(isInHistory) }))).toBe(isAdopted);
});

test("the operator can vouch only for a volume whose owner is unknown", () => {
  expect(ownerObstacle("this-fleet", false)).toBeUndefined();
  expect(ownerObstacle("unknown", false)).toContain("--unknown-owner");
  expect(ownerObstacle("unknown", true)).toBeUndefined();
  expect(ownerObstacle("other-fleet", true)).toContain("belongs to another fleet");
});

test("a failed removal is a refusal only if the storage shows that the data is intact", () => {
  const outcome = (isIntact: () => Task<boolean>) => complete(removeOrRefusal({ remove: fails("busy"), isIntact }));
  expect(outcome(returns(true))).toBe("the storage has refused the deletion (busy)");
  expect(() => outcome(returns(false))).toThrow("busy");
  expect(() => outcome(fails("no response"))).toThrow("no response");
});

test("a removal that succeeds is no refusal", () => {
  expect(complete(removeOrRefusal({ remove: returns(undefined), isIntact: returns(true) }))).toBeUndefined();
});
