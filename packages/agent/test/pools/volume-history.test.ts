import { mkdirSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import { readVolumeHistory } from "../../src/pools/volume-history.ts";
import type { StoredRecord } from "../../src/storage/records/state-record-store.ts";

function recordOf(xml: string) {
  return { guests: ["my.db"], get: () => ({ guest: "my.db", disks: [], xml }) as unknown as StoredRecord };
}

test("a record shows the volumes of its guest, but none that it borrows and no copy elsewhere", async () => {
  const isNamed = await readVolumeHistory(
    testDirectory(),
    recordOf(`<berth-left:disk source="rbd://mon/vms/berth-my-db-vda-00000001-moved"/>
      <source file='/nas/berth-my-db-vda-00000002.qcow2'/><source file='/nas/berth-base-vda-00000003.qcow2'/>`),
  );
  expect(isNamed("vms/berth-my-db-vda-00000001-moved")).toBe(true);
  expect(isNamed("/nas/berth-my-db-vda-00000002.qcow2")).toBe(true);
  expect(isNamed("/other/berth-my-db-vda-00000002.qcow2")).toBe(false);
  expect(isNamed("/nas/berth-base-vda-00000003.qcow2")).toBe(false);
});

test.each([
  ["clone", true],
  ["delete-volumes", false],
])("whether a job with the step %s shows the volumes with its id: %s", async (kind, isShown) => {
  const stateDir = testDirectory();
  mkdirSync(`${stateDir}/jobs`);
  writeFileSync(`${stateDir}/jobs/a.json`, JSON.stringify({ job: { id: "0123abcd-0000", steps: [{ kind }] } }));
  expect((await readVolumeHistory(stateDir, recordOf("")))("vms/berth-web-vda-0123abcd")).toBe(isShown);
});
