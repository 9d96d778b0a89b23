import { expect, test } from "vitest";
import { baseOfAnother } from "../../src/start/base-of-another.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately } from "../../src/task.ts";
import { plainPolicy, storeOf } from "../identity/fixed-ports.ts";
import { guest, succession } from "../identity/identity-host.ts";
import { disk } from "./fixtures.ts";
import { definition, startingHost } from "./starting-host.ts";

const stopped = guest("base", "a.1", { off: "wanted" });
const built = (change: Partial<StoredRecord> = {}, shared = false) =>
  guest("copy", "b.1", {}, { disks: [disk("/b", { backing: ["/a"], shared })], ...change });

function harm(records: readonly StoredRecord[], displaced: readonly StoredRecord[] = [], is = "present") {
  const inspectDisks = () => immediately(() => [{ status: { is }, mount: "/" }]);
  const ports = { ...plainPolicy, self: "h1", records: storeOf(records, displaced), inspectDisks };
  return startingHost().finish(baseOfAnother(ports as never, "base", definition("/a")));
}

const obstacle = (...given: Parameters<typeof harm>) => harm(...given)?.why;

test.each<[string, StoredRecord[], boolean]>([
  ["a guest that was off", [stopped, built()], true],
  ["a new guest", [built()], true],
  ["a guest that fails over", [guest("base", "a.1", {}, { disks: [disk("/a")] }), built()], false],
  ["a guest that gets it at its failover", [guest("base", "a.1", {}, { disks: [disk("/own")] }), built()], true],
  ["another host's local image", [stopped, built({ host: "h2" })], false],
  ["a shared image", [stopped, built({ host: "h2" }, true)], true],
  [
    "a guest that has since been flattened and renamed",
    [stopped, built(), guest("new", "b.1", {}, { epoch: 9 })],
    false,
  ],
  [
    "its own record under a former name",
    [stopped, guest("old", "a.1", {}, { ...built(), guest: "old", uuid: "a", extension: { id: "a.1" } })],
    false,
  ],
])("a write to a backing image is refused or not: %s", (_, records, isRefused) => {
  expect(obstacle(records) ?? "").toMatch(isRefused ? /image of .*copy/ : /^$/);
});

test("only the base of an overlay that its guest has never opened can be accepted", () => {
  expect(harm([stopped, built()])?.remedy).toContain("use a clone");
  expect(harm([stopped, guest("copy", "b.1", { unopened: ["/b"] }, { disks: built().disks })])).toEqual({
    why: expect.stringContaining("backing image of copy"),
  });
});

test("an overlay that is missing from an empty mount point still protects its base", () => {
  const on = (mount: string) => guest("copy", "b.1", { mounts: { "/b": mount } }, { disks: built().disks });
  expect(obstacle([stopped, on("/nas")], [], "missing")).toContain("backing image of copy");
  expect(obstacle([stopped, on("/")], [], "missing")).toBeUndefined();
});

test("no operator can accept a second path to another guest's disk", () => {
  const { check: startCheck } = startingHost();
  startCheck.accept("db", "ann", false);
  const verdict = { obstacle: "it is in use", harmsAnother: true };
  expect(() => startCheck.enforce("db", verdict)).not.toThrow();
  expect(() => startCheck.enforce("db", { ...verdict, isFinal: true, remedy: "copy it" })).toThrow("use; copy it");
});

test("a former guest's disk is protected after its name has gone to another, until it is deleted", () => {
  const records = [stopped, succession(built(), guest("copy", "c.1"))];
  expect(obstacle(records, [built()])).toContain("an earlier guest named copy");
  expect(obstacle(records, [built()], "missing")).toBeUndefined();
});
