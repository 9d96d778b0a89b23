import { readdirSync } from "node:fs";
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
