import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { definitionsPath } from "@berth/fleet/store/definitions-path";
import { checksummedLine } from "@berth/runtime/state/checksummed-line";
import { beforeEach, describe, expect, test } from "vitest";
import { testDirectory } from "../../../../../test/support/test-directory.ts";
import { StateRecordStore } from "../../../src/storage/records/state-record-store.ts";
import { record, tpm, uuid } from "./records.ts";

let stateDir = "";
beforeEach(() => {
  stateDir = testDirectory();
});
const open = () => new StateRecordStore({ stateDir });
const file = () => join(definitionsPath(stateDir), "db1.definition");

describe("a state record", () => {
  test("is persisted in a file that only its owner can read", async () => {
    await open().offer(record());
    expect(open().get("db1")).toEqual(record());
    expect(statSync(file()).mode & 0o077).toBe(0);
  });

  test("is replaced only by a newer version, or by the same version with its firmware state", async () => {
    const store = open();
    const offers = [
      record({ epoch: 3, serial: 5, firmware: [tpm()] }),
      record({ epoch: 2, serial: 9 }),
      record({ epoch: 3, serial: 4 }),
      record({ epoch: 3, serial: 5, firmware: [tpm({ files: {} })] }),
      record({ epoch: 3, serial: 5, firmware: [tpm()] }),
      record({ epoch: 4, serial: 1 }),
    ];
    expect(await Promise.all(offers.map((each) => store.offer(each)))).toEqual([true, false, false, true, false, true]);
  });

  test("keeps the previous firmware state across a restart until it has its own, in a separate file", async () => {
    const before = tpm({ files: { permall: "b2xk" } });
    await open().offer(record({ firmware: [before] }));
    await open().offer(record({ serial: 2, firmware: [tpm()] }));
    expect(open().earlierFirmware("db1")).toEqual([before]);
    expect(readFileSync(file(), "utf8")).not.toContain("b2xk");
    await open().offer(record({ serial: 3, firmware: [tpm({ files: { permall: "bmV3" } })] }));
    expect(readdirSync(definitionsPath(stateDir))).toEqual(["db1.definition"]);
  });

  test("is not marked as applied if a newer one arrived meanwhile", async () => {
    const store = open();
    const [first, second] = [record(), record({ serial: 2 })];
    for (const each of [first, second]) await store.offer(each);
    store.markApplied(first);
    expect(store.get("db1")).toEqual(second);
    store.markApplied(second);
    expect(store.get("db1")?.applied).toBe(true);
  });

  test("that is damaged is reported and not used", async () => {
    await open().offer(record());
    await open().offer(record({ guest: "db2" }));
    writeFileSync(file(), readFileSync(file(), "utf8").replace("h1", "h7"));
    expect(open().damaged).toMatchObject([{ file: file() }]);
    expect([open().get("db1"), open().get("db2")?.host]).toEqual([undefined, "h1"]);
  });

  test("that cannot be written is reported, and kept in memory", async () => {
    const store = open();
    mkdirSync(`${file()}.new`);
    await expect(store.offer(record())).rejects.toMatchObject({ code: "STATE_FILE_UNAVAILABLE" });
    expect(store.get("db1")).toEqual(record());
  });

  test("stays in its directory even if the guest's name looks like a path", async () => {
    await open().offer(record({ guest: "../../etc/passwd" }));
    expect(readdirSync(stateDir)).toEqual(["definitions"]);
    expect(open().get("../../etc/passwd")).toBeDefined();
  });

  test("is built from a definition that an earlier release stored", () => {
    const stored = { guest: "db1", uuid, epoch: 4, xml: "<domain/>", applied: true };
    mkdirSync(definitionsPath(stateDir));
    writeFileSync(file(), `${checksummedLine(JSON.stringify(stored))}\n`);
    expect(open().get("db1")).toEqual({ ...stored, serial: 0, host: "", disks: [], firmware: [] });
  });
});

describe("the record of kept disks", () => {
  const found = { shared: false, ids: [] };
  const disks = [{ ...found, target: "vda", source: { type: "file", place: "/db.raw", servers: [] }, backing: [] }];
  const firmware = [{ ...found, kind: "tpm", path: "/tpm", isDirectory: true, files: { state: "a2V5" } } as const];
  const base = { guest: "db", xml: "<domain/>", serial: 1, host: "h1", applied: true, disks };
  const kept = { ...base, uuid: "old", epoch: 1, firmware, extension: { id: "old.1", off: "removed" } } as const;
  const successor = { ...base, uuid: "new", epoch: 3, firmware: [] };
  const save = (directory: string, text: string) => {
    mkdirSync(`${stateDir}/replaced/${directory}`, { recursive: true });
    writeFileSync(`${stateDir}/replaced/${directory}/record.json`, text);
  };

  test("is saved for root alone before another guest's record replaces it, even after a restart", async () => {
    await open().offer(kept);
    await open().offer(successor);
    expect([open().get("db")?.uuid, open().displaced]).toEqual(["new", [kept]]);
    expect(statSync(`${stateDir}/replaced/old.1/record.json`).mode & 0o777).toBe(0o600);
  });

  test("stays the name's record on disk while it cannot be saved", async () => {
    const store = open();
    await store.offer(kept);
    writeFileSync(`${stateDir}/replaced`, "");
    await expect(store.offer(successor)).rejects.toThrow("an earlier guest named db cannot be saved");
    rmSync(`${stateDir}/replaced`);
    expect(open().get("db")).toEqual(kept);
  });

  test("is read from the directory that release 0.5.0 has named after its UUID", () => {
    const record = { ...kept, extension: { off: "removed" } };
    save("old", JSON.stringify({ version: 1, record }));
    expect(open().displaced).toEqual([record]);
  });

  test.each([
    ["is truncated", JSON.stringify({ version: 1, record: kept }).slice(0, 40)],
    ["is from a later release", JSON.stringify({ version: 2, record: kept })],
    ["has no disks", JSON.stringify({ version: 1, record: {} })],
  ])("is skipped if its file %s", (_, text) => {
    save("old.1", text);
    mkdirSync(`${stateDir}/replaced/only-a-definition`);
    expect(open().displaced).toEqual([]);
  });
});
