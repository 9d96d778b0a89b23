import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { diskHost } from "@berth/storage";
import { BackupDirectory, type FolderProof, missingMountAbove } from "@berth/storage/backups";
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

test("a path counts as unmounted if fstab or a mount unit names a point above it that has no mount", () => {
  const etc = testDirectory();
  mkdirSync(`${etc}/systemd/system`, { recursive: true });
  const lines = ["/dev/sda1 / ext4", "proc /proc proc", "# nas:/old /srv/old nfs", "nas:/b /srv/my\\040backup/ nfs"];
  writeFileSync(`${etc}/fstab`, lines.join("\n"));
  writeFileSync(`${etc}/systemd/system/mnt-nas.mount`, "[Mount]\nWhat=nas:/n\nWhere=/mnt/nas\n");
  const paths = ["/srv/my backup", "/mnt/nas/guests", "/mnt/nasty", "/srv/old", "/proc/self"];
  const found = paths.map((path) => missingMountAbove(path, diskHost(), etc));
  expect(found).toEqual(["/srv/my backup", "/mnt/nas", undefined, undefined, undefined]);
});
