import { expect, test } from "vitest";
import type { StoredRecord } from "../../src/state-record.ts";
import { run } from "../../src/task.ts";
import { chain, running } from "./recorded-guest.ts";
import { domainXml, recordingHost } from "./recording-host.ts";

const overlaid = chain("/vm/overlay", "/vm/db");

/** h1 returns from a power cut. Its dead-man had seen the guest leave the overlay for `to`. */
function afterPowerCut(to: string, inactive: string, isDone = true) {
  const last = running(overlaid).record() as StoredRecord;
  const host = recordingHost([last]);
  const switches = [{ target: "vda", from: "/vm/overlay", to, ...(isDone && { isDone }) }];
  const barrier = { version: 1, uuid: last.uuid, record: last, switches, isFirmwareNewer: false };
  Object.assign(host.world, { state: "off", inactive, barrier });
  return { ...host, record: () => host.records.get("db1") as StoredRecord };
}

type Host = ReturnType<typeof afterPowerCut>;
const firstRecordings = {
  "the first poll": (host: Host) => host.poll(),
  "an event of the domain": (host: Host) => host.change(),
  "the start": (host: Host) => {
    run(host.recorder.recordLastRun("db1"));
    host.settle();
  },
};

test.each(Object.entries(firstRecordings))("a merge is recorded when %s comes first", (_, recording) => {
  const host = afterPowerCut("/vm/db", domainXml());
  recording(host);
  expect(host.record().disks).toMatchObject([{ source: { place: "/vm/db" } }]);
  expect(host.record().extension?.switching).toBeUndefined();
});

test("a definition below the overlay is not taken for a merge that was not seen to finish", () => {
  const host = afterPowerCut("/vm/db", domainXml(), false);
  host.poll();
  expect(host.record().disks).toMatchObject([{ source: { place: "/vm/overlay" } }]);
});

test("a pivot that the definition lacks stays in the records that end its barrier, until the guest runs", () => {
  const host = afterPowerCut("/vm/copy", overlaid);
  host.poll();
  host.world.inactive = overlaid.replace("<os>", "<title>edited</title><os>");
  host.change();
  expect(host.record().xml).toContain("edited");
  expect(host.record().extension?.switching).toMatchObject([{ from: "/vm/overlay", to: "/vm/copy" }]);
  host.start();
  host.settle();
  expect(host.record().extension?.switching).toBeUndefined();
});
