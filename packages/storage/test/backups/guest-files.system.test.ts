/** Reads files from real file systems. Each start of libguestfs takes half a minute without KVM. */
import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { GuestFiles, Guestfish } from "../../src/backups/index.ts";

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });
vi.stubEnv("LIBGUESTFS_BACKEND_SETTINGS", "force_tcg");
const root = await mkdtemp(`${tmpdir()}/berth-files-`);
const [system, data, outside] = [`${root}/system.qcow2`, `${root}/data.qcow2`, `${root}/outside`];
afterAll(() => rm(root, { recursive: true }));

/** A Linux system on ext4 whose /home is XFS on LVM, and a disk with NTFS. */
beforeAll(() => {
  mkdirSync(outside);
  const script = String.raw`disk-create ${system} qcow2 500M
    disk-create ${data} qcow2 32M
    add ${system} format:qcow2
    add ${data} format:qcow2
    run
    part-init /dev/sda mbr
    part-add /dev/sda p 2048 65535
    part-add /dev/sda p 65536 -1
    mkfs ext4 /dev/sda1
    pvcreate /dev/sda2
    vgcreate vg /dev/sda2
    lvcreate home vg 400
    mkfs xfs /dev/vg/home
    part-disk /dev/sdb mbr
    mkfs ntfs /dev/sdb1
    mount /dev/sdb1 /
    mkdir /Users
    write /Users/Résumé.txt "windows"
    umount /
    mount /dev/sda1 /
    mkdir /bin
    mkdir /etc
    mkdir /home
    mkdir /lost
    mkdir /windows
    write /etc/fstab "/dev/sda1 / ext4 defaults 0 0\n/dev/vg/home /home xfs defaults 0 0\n/dev/sda3 /lost ext4 defaults 0 0\n/dev/vdb1 /windows ntfs defaults 0 0\n/home/anna /bound none bind 0 0\n"
    mkdir /bound
    write /bound/budget.ods "stale"
    write /etc/hostname "the guest"
    mount /dev/vg/home /home
    mkdir /home/anna
    write /home/anna/budget.ods "sums"
    utimens /home/anna/budget.ods 1700000000 0 1700000000 0
    write "/home/anna/a \x22b\x22\n!c | d\xff" "odd"
    write /home/anna/tool "#!/bin/sh"
    chmod 04755 /home/anna/tool
    mknod-b 0666 8 0 /home/anna/disk
    ln-s ${outside} /home/anna/out
    ln-s ../../outside /home/anna/up
    ln-s /etc/hostname /home/anna/name`;
  execFileSync("guestfish", { input: script, env: { ...process.env, LIBGUESTFS_BACKEND: "direct" } });
});

async function open(images: readonly string[], device?: string, isInOrder = true) {
  const directory = await mkdtemp(`${root}/own-`);
  await using opening = new AsyncDisposableStack();
  const fish = await Guestfish.start(images, directory, new AbortController().signal, () => {});
  const files = new GuestFiles(opening.use(fish), directory);
  await files.mount(device, isInOrder);
  const opened = opening.move();
  return Object.assign(files, { [Symbol.asyncDispose]: () => opened.disposeAsync() });
}

const digest = () => execFileSync("sha256sum", [system, data], { encoding: "utf8" });

test("a system's files are where it has mounted them, and no name or link leads out of a copy", async () => {
  const before = digest();
  await using files = await open([system, data]);
  const listed = await files.list("/home/anna");
  expect(listed.map(({ name, type }) => `${name}: ${type}`)).toEqual([
    'a "b"\n!c | d\ufffd: file',
    "budget.ods: file",
    "disk: special",
    "name: link",
    "out: link",
    "tool: file",
    "up: link",
  ]);
  expect(listed[1]).toMatchObject({ bytes: 4, modifiedMs: 1_700_000_000_000 });
  expect(readFileSync((await files.copy("/home/anna/name")).copy, "utf8")).toBe("the guest");
  const { copy, lacks } = await files.copy("/");
  expect(lacks).toEqual([
    expect.stringContaining("1 of its entries"),
    expect.stringContaining("/lost cannot be read"),
    expect.stringContaining("/bound cannot be read"),
  ]);
  expect(existsSync(`${copy}/bound`)).toBe(false);
  await expect(files.copy("/bound/budget.ods")).rejects.toThrow("the file system of /bound");
  expect(readFileSync(`${copy}/home/anna/budget.ods`, "utf8")).toBe("sums");
  expect(readdirSync(`${copy}/windows`)).toEqual(["Users"]);
  expect(readlinkSync(`${copy}/home/anna/out`)).toBe(outside);
  expect([readdirSync(outside), existsSync(`${copy}/home/anna/disk`)]).toEqual([[], false]);
  expect([lstatSync(copy).mode & 0o7777, lstatSync(`${copy}/home/anna/tool`).mode & 0o7000]).toEqual([0o700, 0]);
  await expect(files.list("/home/bob")).rejects.toThrow("the backup has no /home/bob");
  await expect(files.list("/lost")).rejects.toThrow("the file system of /lost is not in the backup");
  await expect(files.copy("/home/anna/disk")).rejects.toThrow("is a device");
  expect(digest()).toBe(before);
});

test("a disk with one file system needs no system, and any other file system can be named", async () => {
  await using files = await open([data]);
  expect(readFileSync((await files.copy("/Users/Résumé.txt")).copy, "utf8")).toBe("windows");
  await using named = await open([system, data], "/dev/vg/home");
  expect((await named.list("/")).map(({ name }) => name)).toEqual(["anna"]);
});

test("a file system that fstab names by its order is not guessed if that order is unknown", async () => {
  await using files = await open([system, data], undefined, false);
  await expect(files.list("/windows/Users")).rejects.toThrow("the file system of /windows is not in the backup");
  expect((await files.list("/home")).map(({ name }) => name)).toEqual(["anna"]);
});
