import { existsSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../../../../test/support/test-directory.ts";
import type { Image, OfferedDisk } from "../../src/migration/calls.ts";
import { directoryObstacle, imageAt, spaceObstacle } from "../../src/migration/disks/disk-images.ts";
import { asidePath, type DiskEntry, DiskLedger, isDecided, setAside } from "../../src/migration/disks/disk-ledger.ts";
import { diskTransfer } from "../../src/migration/disks/disk-transfer.ts";

const top: Image = { path: "/d/a", name: "a", local: true, isFile: true, inode: "7", bytes: 9, usedBytes: 9 };
const base: Image = { ...top, path: "/d/base", name: "base" };
const disk: OfferedDisk = {
  target: "vda",
  path: top.path,
  format: "raw",
  access: "write",
  encrypted: false,
  capacityBytes: 9,
  top,
  below: [],
};

it.each<[string, Partial<OfferedDisk>, Image[], string]>([
  ["that both hosts have", {}, [top], "^there"],
  ["that the source exports", {}, [{ ...top, name: "nfs", local: false }], "^there"],
  ["that the destination lacks", { below: [base] }, [], "^copy"],
  ["whose path holds a look-alike on a cloned host", {}, [{ ...top, name: "twin" }], "not the guest's disk"],
  [
    "without an identity on either host",
    { top: { ...top, name: undefined } },
    [{ ...top, name: undefined }],
    "not the guest's disk",
  ],
  ["on storage that the destination has not mounted", { top: { ...top, local: false } }, [], "is missing$"],
  ["that is shared but whose backing image is missing", { below: [base] }, [top], "base is missing"],
  ["that is read-only, with a copy on the destination", { access: "read" }, [{ ...top, name: "twin" }], "^there"],
  [
    "that is read-only, with a different file on the destination",
    { access: "read" },
    [{ ...top, bytes: 8 }],
    "a different size",
  ],
  ["that is a device", { top: { ...top, isFile: false } }, [], "a device"],
  ["that several guests share", { access: "shared" }, [], "several guests"],
  ["that is encrypted", { encrypted: true }, [], "encrypted"],
])("diskTransfer classifies a disk %s", (_title, change, there, verdict) => {
  const transfer = diskTransfer({ ...disk, ...change }, (path) => there.find((image) => image.path === path));
  expect(typeof transfer === "string" ? transfer : transfer.why).toMatch(new RegExp(verdict));
});

it("a copied disk needs its directory and enough free space on the destination", async () => {
  const huge = { ...disk, path: join(tmpdir(), "a"), capacityBytes: 2 ** 52 };
  expect((await spaceObstacle([huge]))?.why).toMatch(/needs \d+ MiB more/);
  expect(await spaceObstacle([{ ...huge, format: "qcow2" }])).toBeUndefined();
  expect((await directoryObstacle([disk]))?.why).toBe("directory /d does not exist");
});

describe("the ledger of copied disks", () => {
  async function recordedEntry() {
    const directory = testDirectory();
    const paths = ["a", "b"].map((name) => join(directory, name));
    for (const path of paths) writeFileSync(path, path);
    const entry: DiskEntry = {
      id: "c0ffee",
      guest: "web1",
      peer: "h2",
      side: "leaving",
      paths,
      at: new Date().toISOString(),
    };
    await new DiskLedger(directory).put(entry);
    return { folder: directory, entry };
  }

  it("completes after a crash a handover that the first rename committed", async () => {
    const { folder: directory, entry } = await recordedEntry();
    expect(await isDecided(entry)).toBe(false);
    renameSync(join(directory, "a"), asidePath(entry, join(directory, "a")));
    expect(await Promise.all(new DiskLedger(directory).open.map(isDecided))).toEqual([true]);
    expect((await setAside(entry)).map((path) => readFileSync(path, "utf8"))).toEqual(entry.paths);
    expect(entry.paths.filter(existsSync)).toEqual([]);
  });

  it("decides and renames nothing while it cannot determine whether a disk was renamed", async () => {
    const { folder: directory, entry } = await recordedEntry();
    const aside = asidePath(entry, join(directory, "a"));
    symlinkSync(aside, aside);
    await expect(isDecided(entry)).rejects.toThrow(/cannot be inspected/);
    await expect(setAside(entry)).rejects.toThrow(/cannot be inspected/);
    expect(entry.paths.filter(existsSync)).toEqual(entry.paths);
  });

  it("rejects a damaged entry, since ignoring it could boot a guest from an incomplete disk", async () => {
    const { folder: directory, entry } = await recordedEntry();
    writeFileSync(new DiskLedger(directory).fileOf(entry.id), "{");
    expect(() => new DiskLedger(directory)).toThrow("c0ffee.json cannot be read");
  });
});

it("imageAt distinguishes a file from a link to it, and a missing image from one that cannot be inspected", async () => {
  const directory = testDirectory();
  const at = (name: string) => join(directory, name);
  writeFileSync(at("file"), "12345");
  symlinkSync("file", at("link"));
  symlinkSync("loop", at("loop"));
  const file = await imageAt(at("file"));
  expect(file).toMatchObject({ isFile: true, bytes: 5 });
  expect(await imageAt(at("link"))).toEqual({ ...file, path: at("link"), isFile: false });
  expect(await imageAt(at("gone"))).toBeUndefined();
  await expect(imageAt(at("loop"))).rejects.toThrow("cannot be inspected: Too many levels of symbolic links");
});
