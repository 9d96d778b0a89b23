/**
 * Every tool that writes an image, on storage that fails.
 * @module-tag fuse
 * @module-tag loop
 */

import { execFileSync } from "node:child_process";
import type { Backup } from "@berth/records/backups/catalog";
import { imageFiles, isMergedInto } from "@berth/storage";
import { BackupDirectory, BackupImages, serveImage } from "@berth/storage/backups";
import { describe, expect, onTestFinished, test } from "vitest";
import { FailingStorage, storageFaults } from "../../../test/support/failing-storage.ts";
import { testDirectory } from "../../../test/support/test-directory.ts";

const sh = (script: string) => execFileSync("sh", ["-ec", script], { encoding: "utf8", stdio: "pipe" });
const progress = { signal: new AbortController().signal, onProgress: () => {} };
const { signal, onProgress } = progress;
const bytes = 8 * 2 ** 20;

/** The data is random, so that a compressed copy is as large. */
function source(directory: string): imageFiles.ImageFile {
  sh(`head -c ${bytes} /dev/urandom > ${directory}/source`);
  return { path: `${directory}/source`, format: "raw" };
}

async function backupIn(directory: string, from: imageFiles.ImageFile) {
  const folder = new BackupDirectory(`${directory}/fleet`);
  await folder.prepare("set-up");
  const imagesOf = (name: string) => new BackupImages(folder, { uuid: "guest", name });
  for (const name of ["first", "second"]) await folder.create({ uuid: "guest", name }, signal);
  const write = (name: string, source: imageFiles.ImageFile["nbd"], base: readonly Backup[]) =>
    imagesOf(name).write("vda", { source, diskBytes: bytes, base, since: [] }, progress);
  const first = { uuid: "guest", name: "first", ...(await write("first", undefined, [])) } as unknown as Backup;
  return (parent?: string) => ({
    to: imagesOf("second").imageOf("vda"),
    run: () => serveImage(from, signal, ({ nbd }) => write("second", nbd, parent === undefined ? [] : [first])),
  });
}

type Prepare = (
  directory: string,
  from: imageFiles.ImageFile,
) => Promise<{ readonly to: imageFiles.ImageFile; run(): Promise<unknown> }>;

const intoVolume =
  (format: string): Prepare =>
  async (directory, from) => {
    const to = { path: `${directory}/volume`, format };
    sh(`qemu-img create -f ${format} ${to.path} ${bytes}`);
    return { to, run: () => imageFiles.copyInto(from, to, onProgress, signal) };
  };

const merge =
  (format: string): Prepare =>
  async (directory, from) => {
    const [to, overlay] = [{ path: `${directory}/base`, format }, `${from.path}.overlay`];
    sh(`qemu-img create -f ${format} ${to.path} ${bytes}; qemu-img convert -O qcow2 ${from.path} ${overlay}`);
    return { to, run: () => imageFiles.commit(overlay, to, onProgress, signal) };
  };

const copies: Readonly<Record<string, Prepare>> = {
  "a copy to a new file": async (directory, from) => ({
    to: { path: `${directory}/copy`, format: "qcow2" },
    run: () => imageFiles.copy(from, `${directory}/copy`, onProgress, signal),
  }),
  "a copy into a qcow2 volume": intoVolume("qcow2"),
  "a copy into a raw volume": intoVolume("raw"),
  "a merge into a qcow2 base": merge("qcow2"),
  "a merge into a raw base": merge("raw"),
  "a full backup": async (directory, from) => (await backupIn(directory, from))(),
  "an incremental backup": async (directory, from) => (await backupIn(directory, from))("first"),
};

const isEqual = (a: imageFiles.ImageFile, b: imageFiles.ImageFile) =>
  sh(`qemu-img compare -q -f ${a.format} -F ${b.format} ${a.path} ${b.path} && echo equal || true`) !== "";

describe.each([
  ["with O_DIRECT", false],
  ["without O_DIRECT", true],
])("on storage %s", (_, isFuse) => {
  function mounted() {
    const directory = testDirectory();
    const storage = new FailingStorage(`${directory}/storage`, isFuse);
    sh(storage.mount());
    onTestFinished(() => void sh(storage.unmount()));
    return { storage, from: source(directory) };
  }

  describe.each(Object.entries(copies))("%s", (_name, prepare) => {
    test("succeeds and is complete", async () => {
      const { storage, from } = mounted();
      const { to, run } = await prepare(storage.path, from);
      await run();
      sh(storage.repair());
      expect(isEqual(from, to)).toBe(true);
    });

    test.each(storageFaults)("fails with the fault %s", async (fault) => {
      const { storage, from } = mounted();
      const { to, run } = await prepare(storage.path, from);
      sh(storage.fail(fault));
      await expect(run()).rejects.toThrow(/No space left|Input\/output error|i\/o error/i);
      sh(storage.repair());
      expect(isEqual(from, to)).toBe(false);
    });
  });
});

test("a copy on a file system that fills up at any point succeeds only if it is complete", async () => {
  const directory = testDirectory();
  const [from, to] = [`${directory}/source`, `${directory}/small/copy`];
  sh(`head -c 65536 /dev/urandom > ${from}; mkdir ${directory}/small; mount -t tmpfs small ${directory}/small`);
  onTestFinished(() => void sh(`umount ${directory}/small`));
  const outcomes = new Set<string>();
  for (let kib = 128; kib <= 352; kib += 16) {
    sh(`rm -f ${to}; mount -o remount,size=${kib}k ${directory}/small`);
    const image = { path: from, format: "raw" };
    const outcome = await imageFiles.copy(image, to, onProgress, signal).then(() => "done", String);
    expect(isEqual(image, { path: to, format: "qcow2" }) || outcome !== "done", `${kib} KiB`).toBe(true);
    outcomes.add(/done|exit code/.exec(outcome)?.[0] ?? outcome);
  }
  expect([...outcomes].sort()).toEqual(["done", "exit code"]);
});

test("a copy fails if only the table that qemu-img writes while it closes the image is lost", async () => {
  const directory = testDirectory();
  const [from, path] = [source(directory), `${directory}/copy`];
  sh(`qemu-img create -f qcow2 ${path} ${bytes}`);
  const file = { driver: "blkdebug", "inject-error": [{ event: "l2_update" }], image: imageFiles.fileNode(path) };
  const to = imageFiles.jsonName({ driver: "qcow2", file });
  // The first table is written when it is allocated, so it must exist already.
  sh(`qemu-io -c 'write 0 64k' ${path}; qemu-img convert -n -f raw -O qcow2 ${from.path} '${to}'`);
  const copying = imageFiles.changeImage(path, ["convert", "-n", "-f", "raw", "-O", "qcow2", from.path, to]);
  await expect(copying).rejects.toThrow("Failed to flush the L2 table cache");
  expect(isEqual(from, { path, format: "qcow2" })).toBe(false);
});

test("a base counts as merged only if it has every block of the overlay, wherever the rest differs", async () => {
  const directory = testDirectory();
  const [base, overlay] = [{ path: `${directory}/base`, format: "qcow2" }, `${directory}/overlay`];
  const writes = "-c 'write -P 2 5M 64k' -c 'write -z 1500G 64k' -c 'write -P 3 2047G 1M'";
  sh(`qemu-img create -f qcow2 ${base.path} 2T; qemu-io -c 'write -P 1 0 8M' -c 'write -P 1 1500G 1M' ${base.path}
    qemu-img create -f qcow2 -b ${base.path} -F qcow2 ${overlay}; qemu-io ${writes} ${overlay}`);
  const verdicts = [await isMergedInto(base, overlay, signal)];
  for (const write of ["write -P 2 5M 64k", "write -P 3 2047G 1M", "write -z 1500G 64k"]) {
    sh(`qemu-io -c '${write}' ${base.path}`);
    verdicts.push(await isMergedInto(base, overlay, signal));
  }
  expect(verdicts).toEqual([false, false, false, true]);
});
