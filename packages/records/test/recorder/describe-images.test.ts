import { expect, test } from "vitest";
import type { FoundDisk } from "../../src/disks.ts";
import type { RecordedBase } from "../../src/record-extension.ts";
import { describeImages, type ImageOccasion } from "../../src/recorder/describe-images.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately } from "../../src/task.ts";
import { disk, record } from "../start/fixtures.ts";
import { virtualTime } from "../start/virtual-time.ts";

const [path, stamp] = ["/base", { bytes: 9, modifiedMs: 1 }];
const file: FoundDisk = { status: { is: "present" }, shared: false, ids: ["new"], mount: "/", stamp };
const missing: FoundDisk = { status: { is: "missing" }, shared: false, ids: [] };
const unknown: FoundDisk = { ...missing, status: { is: "unknown", why: "no response" } };
const unidentified: RecordedBase = { path, shared: false, ids: [] };
const template = { ...unidentified, ids: ["old"], stamp, digest: "old" };
const written: RecordedBase = { ...unidentified, ids: ["old"], isWritten: true };
const fresh = { ...template, ids: ["new"], digest: "new" };
const restored = { ...written, ids: ["new"] };
const holding = (base: RecordedBase) => record({ extension: { bases: [base], mounts: { [path]: "/" } } });

test.each<[string, FoundDisk, StoredRecord | undefined, ImageOccasion, RecordedBase[]]>([
  ["is omitted if it has always been missing", missing, undefined, "same run", []],
  ["has no identity until it can be inspected", unknown, undefined, "same run", [unidentified]],
  ["gets its identity later", file, holding(unidentified), "same run", [fresh]],
  [
    "gets its identity although it had none as a disk",
    file,
    record({ disks: [disk(path, { ids: [] })] }),
    "same run",
    [fresh],
  ],
  ["keeps its identity while it is missing", missing, holding(template), "new run", [template]],
  ["keeps its identity while it is unknown", unknown, holding(written), "new run", [written]],
  ["keeps its identity if it is replaced during a run", file, holding(written), "same run", [written]],
  ["is the copy that a start has accepted", file, holding(template), "new run", [fresh]],
  ["stays marked as written in a new run", file, holding(written), "new run", [restored]],
  [
    "keeps its digest in a new run if it is unchanged",
    { ...file, ids: ["old"] },
    holding(template),
    "new run",
    [template],
  ],
  ["may be restored at the guest's home", file, holding(written), "at home", [restored]],
  ["is not restored by a file on another mount", { ...file, mount: "/other" }, holding(written), "at home", [written]],
  ["is not restored by another template", file, holding(template), "at home", [template]],
])("a backing image %s", (_, here, held, occasion, bases) => {
  const ports = { inspectDisks: () => immediately(() => [here]), imageDigest: () => immediately(() => "new") };
  const subject = { disks: [disk("/top", { backing: [path] })], found: new Map(), held, occasion, jobs: undefined };
  const { change, isIncomplete } = virtualTime().finish(describeImages(ports, subject));
  expect([change.bases, isIncomplete]).toEqual([bases, here === unknown]);
});
