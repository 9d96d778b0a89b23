import { describe, expect, test } from "vitest";
import type { Backup, Catalog } from "../../src/backups/catalog.ts";
import {
  type BackupChoice,
  backupsNamed,
  chooseBackup,
  type FirmwareFacts,
  firmwareMisfit,
  hasNewerFirmware,
  type LossFacts,
  lossOf,
  presentTargets,
} from "../../src/backups/restore-rules.ts";
import type { StateRecord } from "../../src/state-record.ts";
import { backup, catalogOf, chain, damaged, db, disk, nameOf, timeOf } from "./example-backups.ts";

describe("a restore", () => {
  const chosen = (catalog: Catalog, choice: object = {}) => {
    const { backup, isOwn } = chooseBackup(catalog, { guest: "db", identity: db, ...choice });
    return [backup.serial, isOwn];
  };

  test("takes the last backup up to the given time, preferably of the present guest", () => {
    const former = backup(4, undefined, { owner: "u.former" });
    const catalog = catalogOf([...chain(1, 3), former]);
    expect(chosen(catalog)).toEqual([3, true]);
    expect(chosen(catalog, { atMs: timeOf(2) })).toEqual([2, true]);
    expect(chosen(catalog, { name: nameOf(4) })).toEqual([4, false]);
    expect(chosen(catalog, { guest: "renamed" })).toEqual([3, true]);
    expect(() => chosen(catalog, { atMs: 0 })).toThrow("db has no such backup");
  });

  test("takes a suspect backup only by force", () => {
    const catalog = catalogOf([backup(1), backup(2, 1, { isSuspect: true })]);
    expect(() => chosen(catalog)).toThrow("may lack writes");
    expect(chosen(catalog, { acceptsSuspect: true })).toEqual([2, true]);
  });

  test("takes a named backup only if it is of the guest with the given id", () => {
    const catalog = catalogOf([...chain(1, 2), backup(3, undefined, { owner: "u.former" })]);
    expect(chosen(catalog, { name: nameOf(1) })).toEqual([1, true]);
    expect(() => chosen(catalog, { name: nameOf(3), id: "u.db" })).toThrow("no such backup");
  });

  test("never takes an older backup in place of a damaged one", () => {
    const doubtful = chooseBackup(catalogOf([backup(1), backup(2, 1, damaged)]), { guest: "db", identity: db });
    expect([doubtful.backup.serial, doubtful.earlierDamage]).toEqual([2, "rot"]);
    expect(() => chosen(catalogOf([backup(1), backup(3, 2)]))).toThrow(`${nameOf(2)}, which is missing`);
    const unreadable = (day: number) =>
      catalogOf([backup(2)], { unreadable: [{ uuid: "u", name: nameOf(day), createdMs: timeOf(day) }] });
    for (const choice of [{}, { atMs: timeOf(3) }])
      expect(() => chosen(unreadable(3), choice)).toThrow("cannot be read");
    expect(chosen(unreadable(3), { name: nameOf(2) })).toEqual([2, true]);
    expect([chosen(unreadable(1)), chosen(unreadable(3), { atMs: timeOf(2) })]).toEqual([
      [2, true],
      [2, true],
    ]);
  });

  const record = (more: object = {}) => ({ epoch: 3, serial: 5, firmware: [], ...more }) as unknown as StateRecord;
  const incomplete = record({ firmware: [{ shared: false }] });

  test.each([
    [["missing"], {}, "everything"],
    [["present"], {}, "nothing"],
    [["present"], { newerState: "h2 is away" }, "nothing"],
    [["present"], { record: undefined }, "record"],
    [["present"], { record: incomplete }, "record"],
    [["present"], { record: undefined, newerState: "h2 is away" }, "h2 is away"],
    [["missing"], { newerState: "h2 is away" }, "h2 is away"],
    [["missing", "present"], {}, "/0 is lost, but /1 has survived and is newer than the backup"],
    [["missing", "unknown"], {}, "/1 may have survived: it hangs"],
    [["missing"], { unsaved: ["/0"] }, "/0 is lost, and the backup lacks it"],
    [["present"], { processOn: "h2", record: incomplete }, "nothing"],
    [["missing"], { processOn: "h2" }, expect.stringContaining("its process on h2 may still have /0 open")],
  ])("of all guests treats the disks %j with %j so: %s", (states, more, outcome) => {
    const disks = states.map((is, index) => ({ place: `/${index}`, is, why: "it hangs" }));
    const loss = lossOf({
      disks,
      record: record(),
      newerState: undefined,
      processOn: undefined,
      unsaved: [],
      ...more,
    } as LossFacts);
    expect(Object.values(loss)).toEqual([outcome]);
  });

  test("of all guests keeps firmware state that is at least as new as the backup's", () => {
    const records = [record(), record({ serial: 4 }), record({ epoch: 4, serial: 1 }), incomplete, undefined];
    expect(records.map((each) => hasNewerFirmware(each, backup(1)))).toEqual([true, false, true, false, false]);
    expect(hasNewerFirmware(record(), backup(1, undefined, { record: undefined }))).toBe(true);
    expect(hasNewerFirmware(record({ epoch: 2, serial: 9 }), backup(1))).toBe(false);
  });

  test("takes the newest backup of a name that several guests have had, whatever their serials", () => {
    const other = backup(2, undefined, { uuid: "v", owner: "v.other", serial: 9 });
    const setBack = backup(1, undefined, { serial: 4 });
    const choice = { identity: undefined };
    expect(chosen(catalogOf([other, backup(3)]), choice)).toEqual([3, false]);
    expect(chosen(catalogOf([backup(3), setBack]), choice)).toEqual([4, false]);
    expect(() => chosen(catalogOf([other]), { ...choice, guest: "web" })).toThrow("web has no backup");
  });

  test("heeds only the unreadable manifests of later backups of the same guest", () => {
    expect(
      chosen(catalogOf([backup(2)], { unreadable: [{ uuid: "u", name: nameOf(2), createdMs: timeOf(2) }] })),
    ).toEqual([2, true]);
    expect(
      chosen(catalogOf([backup(2)], { unreadable: [{ uuid: "v", name: nameOf(3), createdMs: timeOf(3) }] })),
    ).toEqual([2, true]);
  });
});

describe("a restore of a name that several guests have had", () => {
  const of = (owner: string | null, day: number, more: Partial<Backup> = {}) =>
    backup(day, undefined, { owner, ...more });
  const [gone, renamed] = [{ identity: undefined }, { identity: undefined, presentIds: new Set(["u.crm"]) }];
  const doubt = "may be of another guest that has had the name db";

  test.each<[string, Backup[], Partial<BackupChoice>, [number, boolean] | string]>([
    ["takes the present guest's", [of("u.db", 1), of("u.x", 2)], {}, [1, true]],
    ["does not reach back to an earlier guest", [of("u.x", 1), of("u.db", 3)], { atMs: timeOf(2) }, "no such backup"],
    ["takes the last former guest's", [of("u.x", 1), of("u.y", 2)], gone, [2, false]],
    ["prefers a former guest to a renamed one", [of("u.x", 1), of("u.crm", 2)], renamed, [1, false]],
    ["offers a renamed guest's if there is no other", [of("u.crm", 2)], renamed, [2, false]],
    ["takes the guest of a part of an id", [of("u.first", 1), of("u.db", 2)], { id: "fir" }, [1, false]],
    ["takes the guest of a whole id that another extends", [of("u.1", 1), of("u.1.2", 2)], { id: "u.1" }, [1, false]],
    ["refuses an ambiguous part", [of("u.x1", 1), of("u.x2", 2)], { id: "x" }, "more than one guest named db has"],
    ["refuses an unknown id", [of("u.db", 1), of(null, 2)], { id: "x" }, "no guest named db has the id x"],
    ["refuses a backup in doubt", [of(null, 1)], {}, doubt],
    ["refuses to skip a newer one in doubt", [of("u.db", 1), of(null, 2)], {}, doubt],
    ["refuses to skip it for a former guest", [of("u.x", 1), of(null, 2)], gone, doubt],
    ["names one in doubt if the guest has none that early", [of(null, 1), of("u.db", 3)], { atMs: timeOf(1) }, doubt],
    ["ignores an older one in doubt", [of(null, 1), of("u.db", 2)], {}, [2, true]],
    ["ignores one in doubt after the given time", [of("u.db", 1), of(null, 3)], { atMs: timeOf(2) }, [1, true]],
    ["ignores it for a former guest too", [of("u.x", 1), of(null, 3)], { ...gone, atMs: timeOf(2) }, [1, false]],
    ["ignores one in doubt if the guest is given", [of("u.db", 1), of(null, 2)], { id: "db" }, [1, true]],
    ["takes one in doubt by its name", [of("u.db", 1), of(null, 2)], { name: nameOf(2) }, [2, false]],
  ])("%s", (_, backups, choice, expected) => {
    const choose = () => chooseBackup(catalogOf(backups), { guest: "db", identity: db, ...choice });
    if (typeof expected === "string") expect(choose).toThrow(expected);
    else expect([choose().backup.serial, choose().isOwn]).toEqual(expected);
  });

  test.each<[string, Partial<BackupChoice>, number[]]>([
    ["its present guest", { identity: db }, [3, 2, 1]],
    ["a guest that knows only its tag", { identity: { id: "v", uuid: "v" } }, [4, 2, 1]],
    ["an earlier guest", { earlierIds: ["v.1"] }, [4, 2, 1]],
    ["no known guest", {}, [2, 1]],
  ])("lists the backups that its guests have under other names, with %s", (_, choice, serials) => {
    const elsewhere = ["u.x", "u.db", "v.1", null].map((owner, index) => of(owner, index + 2, { guest: "crm" }));
    const named = backupsNamed(catalogOf([of("u.x", 1), ...elsewhere]), { guest: "db", ...choice });
    expect(named.map(({ serial }) => serial)).toEqual(serials);
  });
});

describe("saved firmware state", () => {
  const nvram = { loader: "CODE", template: "VARS", format: "raw" };
  const tpm = { version: "2.0", isFile: false, secret: undefined };
  const chosen = { ...nvram, loader: undefined };
  const unknown = { templateBytes: undefined, presentBytes: undefined };

  test.each<[string, Partial<FirmwareFacts>, string | undefined]>([
    ["the same hardware, whatever its template's size", { templateBytes: 9 }, undefined],
    [
      "another loader with a store of the same size",
      { present: { tpm, nvram: { ...nvram, loader: "SB" } } },
      undefined,
    ],
    [
      "a loader with a larger store",
      { present: { tpm, nvram: { ...nvram, loader: "4M" } }, templateBytes: 9 },
      "needs 9",
    ],
    [
      "another loader without a template",
      { present: { tpm, nvram: { ...nvram, loader: "4M" } }, templateBytes: undefined },
      "are for CODE",
    ],
    [
      "a chosen firmware with a larger store",
      { saved: { tpm, nvram: chosen }, present: { tpm, nvram: chosen }, ...unknown, presentBytes: 9 },
      "needs 9",
    ],
    [
      "a chosen firmware without a store",
      { saved: { tpm, nvram: chosen }, present: { tpm, nvram: chosen }, ...unknown },
      undefined,
    ],
    ["another format", { present: { tpm, nvram: { ...nvram, format: "qcow2" } } }, "are qcow2"],
    ["a BIOS", { present: { tpm } }, "no UEFI firmware"],
    ["a BIOS, if it has no variables", { present: { tpm }, savedBytes: undefined }, undefined],
    ["no TPM", { present: { nvram } }, "the guest has none"],
    ["no TPM, if it has no TPM state", { present: { nvram }, hasTpmState: false }, undefined],
    ["another version of the TPM", { present: { nvram, tpm: { ...tpm, version: "1.2" } } }, "has 1.2"],
    ["an encrypted TPM", { present: { nvram, tpm: { ...tpm, secret: "s" } } }, "another encryption"],
    ["a TPM in one file", { present: { nvram, tpm: { ...tpm, isFile: true } } }, "another kind of source"],
  ])("meets %s", (_, change, misfit) => {
    const sizes = { savedBytes: 4, templateBytes: 4, presentBytes: 4 };
    const facts = { saved: { nvram, tpm }, present: { nvram, tpm }, hasTpmState: true, ...sizes, ...change };
    expect(firmwareMisfit(facts)).toEqual(misfit && expect.stringContaining(misfit));
  });
});

describe("the targets of a backup's disks", () => {
  const saved = { disks: ["a", "b"].map((name) => ({ ...disk, target: `vd${name}`, place: name })) };
  const targets = (present: Record<string, readonly string[]>) =>
    presentTargets(saved, new Map(Object.entries(present)));

  test.each([
    ["stay as they are", { vda: ["a"], vdb: ["b"] }, ["vda", "vdb"]],
    ["follow a disk to another bus", { sda: ["restored", "a"], vdb: ["b"] }, ["sda", "vdb"]],
    ["follow two disks that have changed places", { vda: ["b"], vdb: ["a"] }, ["vdb", "vda"]],
    ["stay where the guest has neither the disk nor its target", { vdb: ["b"] }, ["vda", "vdb"]],
    ["stay if a newer disk has the target", { vda: ["new"], vdb: ["b"], vdc: ["a"] }, ["vda", "vdb"]],
    ["stay if the target and an earlier disk both come from it", { sda: ["a"], vda: ["new", "a"] }, ["vda", "vdb"]],
  ])("%s", (_, present, expected) => {
    expect(targets(present)).toEqual(expected);
  });

  test("are refused if two disks would get the same one", () => {
    expect(() => targets({ vdb: ["a"] })).toThrow("its disk vdb is another one than in the backup; restore a copy");
  });
});
