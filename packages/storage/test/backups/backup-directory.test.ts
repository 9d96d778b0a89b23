import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { BackupDirectory, type FolderProof } from "@berth/storage/backups";
import { expect, test } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";

const isUsable = (path: string, proof: FolderProof) =>
  new BackupDirectory(path, () => proof).requireUsable().then(
    () => true,
    () => false,
  );

test("a folder is proven only for the set-ups that have chosen it, and a refused one leaves nothing", async () => {
  const parent = testDirectory();
  const directory = new BackupDirectory(`${parent}/fleet`);
  const proven = () => Promise.all(["first", "second"].map((setUp) => isUsable(directory.path, { setUp })));
  await directory.prepare("first");
  expect(await proven()).toEqual([true, false]);
  await directory.prepare("second");
  expect(await proven()).toEqual([true, true]);
  await directory.withdraw("second");
  expect(await proven()).toEqual([true, false]);
  await directory.withdraw("first");
  expect(readdirSync(parent)).toEqual([]);
});

test("for a set-up without an id, a local folder counts only once another machine has written to it", async () => {
  const directory = new BackupDirectory(`${testDirectory()}/fleet`);
  await directory.prepare("stamp");
  const verdicts = [await isUsable(directory.path, { besides: "h1" })];
  for (const host of ["h1", "h2"]) {
    await directory.writeHostBackup(host, "{}", 1);
    verdicts.push(await isUsable(directory.path, { besides: "h1" }));
  }
  expect(verdicts).toEqual([false, false, true]);
});

test("a name is found in a folder's first and last manifest, or in a whole search in any", async () => {
  const directory = new BackupDirectory(`${testDirectory()}/fleet`, () => ({ setUp: "one" }));
  await directory.prepare("one");
  const find = (guest: string, onlyEnds = true) => directory.uuidsMentioning(guest, onlyEnds);
  expect([await find("app"), await find("app", false)]).toEqual([[], []]);
  const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
  for (const [day, guest] of [undefined, "app", "crm", "-e $1 *", undefined].entries()) {
    const folder = `${directory.path}/${uuid}/2027010${day + 1}T020000Z-00000000`;
    mkdirSync(folder, { recursive: true });
    if (guest !== undefined) writeFileSync(`${folder}/manifest.json`, JSON.stringify({ guest }));
  }
  const found = [await find("app"), await find("-e $1 *"), await find("crm"), await find("crm", false)];
  expect(found).toEqual([[uuid], [uuid], [], [uuid]]);
});
