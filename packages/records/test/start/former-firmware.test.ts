import { expect, test } from "vitest";
import type { OffState } from "../../src/record-extension.ts";
import { FormerFirmware } from "../../src/start/former-firmware.ts";
import type { StoredRecord } from "../../src/state-record.ts";
import { immediately, run } from "../../src/task.ts";
import { plainPolicy, storeOf } from "../identity/fixed-ports.ts";
import { record as stored } from "./fixtures.ts";

const xml = `<domain><name>db1</name><uuid>u</uuid><os firmware='efi'/>
  <devices><tpm><backend type='emulator'/></tpm></devices></domain>`;
const both = ["/var/lib/libvirt/qemu/nvram/db1_VARS.fd", "/var/lib/libvirt/swtpm/u/tpm2"];
const record = (off: OffState) => stored({ epoch: 3, uuid: "u", xml, extension: { off } });
const created = { mode: "quorum", hasNoEarlierCopy: true };
const laterRun = { record: { version: { epoch: 5, serial: 1, host: "h2" } } };

test.each<
  [
    string,
    { promise?: object; held?: StoredRecord; view?: object; shared?: true; spec?: string; uuid?: string },
    string[],
  ]
>([
  ["a guest that follows a deleted one", { promise: {}, held: record("deleted") }, both],
  ["a created guest, after the earlier record has expired", { promise: created }, both],
  ["a rollback to kept disks", { promise: created, held: record("removed") }, []],
  ["a guest whose newer record is missing", { promise: created, held: record("deleted"), view: laterRun }, []],
  ["a guest that may have run before the fleet", { promise: {} }, []],
  ["a restored guest with its own definition", { held: record("deleted") }, []],
  ["a new guest with env_spec", { held: record("deleted"), spec: "<domain/>" }, both],
  [
    "an env_spec that names its variables",
    { held: record("deleted"), spec: `<nvram>${both[0]}</nvram>` },
    both.slice(1),
  ],
  ["an env_spec with the deleted guest's UUID", { held: record("deleted"), spec: xml, uuid: "u" }, []],
  [
    "an env_spec with another UUID beside kept disks",
    { held: record("removed"), spec: "<domain/>", uuid: "v" },
    both.slice(0, 1),
  ],
  ["a rollback with env_spec", { held: record("removed"), spec: "<domain/>" }, []],
  ["a guest with its firmware on shared storage", { promise: created, shared: true }, []],
])("two attempts to start %s set aside only an earlier guest's firmware, once", (_, facts, expected) => {
  const moved: string[] = [];
  const firmware = new FormerFirmware({
    ...plainPolicy,
    records: storeOf(facts.held ? [facts.held] : []),
    guest: () => facts.view,
    builtPromise: () => facts.promise,
    statedXml: () => facts.spec,
    promisedUuid: () => facts.uuid,
    definitionOf: () => immediately(() => xml.replace(">u<", `>${facts.uuid ?? "u"}<`)),
    inspectFirmware: () => immediately(() => both.map(() => ({ shared: facts.shared, status: { is: "present" } }))),
    setAside: (path: string) => immediately(() => moved.push(path)),
    log() {},
  } as never);
  run(firmware.beforeStart("db1"));
  run(firmware.beforeStart("db1"));
  expect(moved).toEqual(expected);
});
