import { expect, test } from "vitest";
import { formerGuest, hasRecordedDisks } from "../../src/former-disks.ts";
import type { OffState } from "../../src/record-extension.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { disk, tpm, uuid } from "./fixtures.ts";
import { definition, onDisk, startingHost } from "./starting-host.ts";

test("a new guest starts on a removed guest's disk only if an operator accepts that, even with disposable data", () => {
  const { world, check, seen, start, finish } = startingHost(onDisk({ extension: { off: "removed" } }));
  Object.assign(world, { isDisposable: true, uuid: "new", id: "new" });
  world.promisedDisks = { now: { places: [], builtFile: "db" }, before: undefined, planned: ["/vm/db"] };
  expect(finish(check.dataObstacles(["db1"])).get("db1")?.why).toContain("an earlier guest of this name");
  expect(start).toThrow("an earlier guest of this name");
  expect(world.defined).toBeUndefined();
  world.onConverge = () => Object.assign(world, { defined: definition("/vm/db") });
  check.accept("db1", "root", false);
  start();
  expect(seen.steps).toContain("start /vm/db");
});

const off = (state: OffState, change: Partial<StoredRecord> = {}) => onDisk({ extension: { off: state }, ...change });
const onShare = { disks: [disk("/vm/db", { shared: true })] };

test.each<[string, StoredRecord, string, string | undefined, string | undefined]>([
  ["is still promised", off("stopped"), "h1", undefined, undefined],
  ["was deleted with its disks", off("deleted"), "h2", undefined, "deletion"],
  ["was removed, at its home", off("removed"), "h1", undefined, "abandonment"],
  ["was removed, and has only shared disks", off("removed", onShare), "h2", undefined, "abandonment"],
  ["was removed, where an outdated copy of it may run", off("removed"), "h2", uuid, undefined],
  ["was removed, and has a TPM elsewhere", off("removed", { ...onShare, firmware: [tpm()] }), "h2", uuid, undefined],
  ["was removed, where another domain has its name", off("removed"), "h2", "other", "abandonment"],
])("the record tells how a guest has ended that %s", (_, held, host, domainUuid, ending) => {
  expect(formerGuest(held, host, domainUuid)?.ending).toBe(ending);
});

test.each<[string, StoredRecord | undefined, string | undefined, boolean]>([
  ["there is no record", undefined, undefined, false],
  ["the record has no disks", onDisk({ disks: [] }), undefined, false],
  ["policy states another UUID", onDisk(), "other", false],
  ["policy states the recorded UUID", onDisk(), uuid, true],
  ["policy states no UUID", onDisk(), undefined, true],
])("a promised guest continues on recorded disks or not if %s", (_, held, promisedUuid, expected) => {
  expect(hasRecordedDisks(held, promisedUuid)).toBe(expected);
});

test("a renamed guest has left its former name to another domain, but not to a copy of itself", () => {
  const endings = ["other", uuid].map((domain) => formerGuest(off("stopped"), "h2", domain, true)?.ending);
  expect(endings).toEqual(["abandonment", undefined]);
});
