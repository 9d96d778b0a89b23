import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { guestDisks, parseXml } from "@berth/domain-xml";
import { describe, expect, test } from "vitest";
import { fakeHost } from "../../../test/support/fake-disk-host.ts";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { describeBlockDevice } from "../src/block-device.ts";
import { classifyDisk, type DiskHost, diskHost, locatePath } from "../src/index.ts";

const hostWith = (...mounts: string[]) => fakeHost(mounts);

function disksOf(...disks: string[]) {
  const parse = parseXml(`<domain><devices>${disks.join("")}</devices></domain>`);
  if (!parse.ok) throw new Error(parse.problem.message);
  return guestDisks(parse.root);
}

function identityOf(host: DiskHost, disk: string): string | undefined {
  const [found] = disksOf(disk);
  return found === undefined ? undefined : classifyDisk(found, host).identity;
}

const file = (path: string) => `<disk type='file'><source file='${path}'/></disk>`;
const network = (protocol: string, name: string, server: string) =>
  `<disk type='network'><source protocol='${protocol}' name='${name}'><host name='${server}'/></source></disk>`;

describe("the disks of a definition", () => {
  test("are exclusive unless they are read-only, shareable, removable media or share their backing file", () => {
    const source = "<source file='/d'/>";
    const disks = disksOf(
      `<disk>${source}</disk>`,
      `<disk>${source}<readonly/></disk>`,
      `<disk>${source}<shareable/></disk>`,
      `<disk device='cdrom'>${source}</disk>`,
      `<disk>${source}<transient shareBacking='yes'/></disk>`,
      "<disk device='floppy'/>",
    );
    expect(disks.map(({ exclusive }) => exclusive)).toEqual([true, false, false, false, false]);
  });
});

describe("a disk's identity", () => {
  test("is the same on all hosts that mount an export, regardless of mount point and export depth", () => {
    const one = hostWith("/ /srv/vm rw - nfs4 nas:/export/vm rw");
    const other = hostWith("/ /mnt/my\\040disks rw - nfs4 NAS:/ rw");
    expect(identityOf(one, file("/srv/vm/g.img"))).toBeDefined();
    expect(identityOf(other, file("/mnt/my disks/export/vm/g.img"))).toBe(identityOf(one, file("/srv/vm/g.img")));
    expect(identityOf(one, file("/srv/vm/h.img"))).not.toBe(identityOf(one, file("/srv/vm/g.img")));
  });

  test("differs between two hosts' local files at the same path", () => {
    const other = { ...hostWith(), fileId: () => "another inode" };
    expect(identityOf(hostWith(), file("/var/g.img"))).not.toBe(identityOf(other, file("/var/g.img")));
  });

  test("ignores the server for RBD, iSCSI and Gluster, but not for NBD", () => {
    const host = hostWith();
    for (const protocol of ["rbd", "iscsi", "gluster"])
      expect(identityOf(host, network(protocol, "a/b", "m1"))).toBe(identityOf(host, network(protocol, "a/b", "m2")));
    expect(identityOf(host, network("nbd", "a", "m1"))).not.toBe(identityOf(host, network("nbd", "a", "m2")));
  });

  test("is undefined for a local socket and for an automount that is not mounted", () => {
    const socket =
      "<disk type='network'><source protocol='nbd'><host transport='unix' socket='/run/n'/></source></disk>";
    expect(identityOf(hostWith(), socket)).toBeUndefined();
    expect(identityOf(hostWith("/ /net rw - autofs /etc/auto.net rw"), file("/net/nas/g.img"))).toBeUndefined();
  });
});

test("follows a symbolic link into a remote mount without accessing that mount", () => {
  const accessed: string[] = [];
  const readLink = (path: string) => {
    accessed.push(path);
    return path === "/var/images" ? "../mnt/nas" : undefined;
  };
  const place = locatePath("/var/images/a/g.img", { ...hostWith("/ /mnt/nas rw - nfs4 nas:/vm rw"), readLink });
  expect(place).toMatchObject({ local: "/mnt/nas/a/g.img", path: "/a/g.img", mount: { source: "nas:/vm" } });
  expect(accessed.filter((path) => path.startsWith("/mnt/nas"))).toEqual([]);
});

test("two paths to one file have the same identity, and different files do not", () => {
  const directory = testDirectory();
  const [disk, link, other] = ["disk", "link", "other"].map((name) => join(directory, name)) as [
    string,
    string,
    string,
  ];
  writeFileSync(disk, "");
  writeFileSync(other, "");
  symlinkSync("disk", link);
  const host = diskHost();
  expect(identityOf(host, file(link))).toBe(identityOf(host, file(disk)));
  expect(identityOf(host, file(disk))).not.toBe(identityOf(host, file(other)));
  expect(identityOf(host, file(join(directory, "none")))).toBeUndefined();
});

test("an unreadable path is classified as unknown", () => {
  const directory = testDirectory();
  symlinkSync("loop", join(directory, "loop"));
  for (const type of ["file", "block"]) {
    for (const name of ["loop", "x".repeat(300), "nul\0"]) {
      const found = classifyDisk({ type, place: join(directory, name), servers: [] }, diskHost());
      expect([found.backend.name, found.identity]).toEqual(["unknown", undefined]);
    }
  }
});

test("reads a block device's id and underlying layers from sysfs", () => {
  const sysfs = testDirectory();
  const add = (path: string, files: Record<string, string> = {}, links: Record<string, string> = {}) => {
    for (const name of ["slaves", "dm", "device"]) mkdirSync(join(sysfs, path, name), { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(join(sysfs, path, name), `${text}\n`);
    for (const [name, target] of Object.entries(links)) symlinkSync(join(sysfs, target), join(sysfs, path, name));
  };
  add("session1/sdb", { "device/wwid": "naa.1" });
  add("session1/sdb/sdb2", { partition: "2" });
  add("drbd0", {}, { "slaves/sdb2": "session1/sdb/sdb2" });
  add("dm-0", { "dm/uuid": "mpath-36" }, { "slaves/drbd0": "drbd0", "slaves/sdy": "removed" });
  add("dm-1", { "dm/uuid": "LVM-x" }, { "slaves/sdz": "removed" });
  add("nvme-fabrics/nvme3");
  add("nvme-subsys0", {}, { nvme3: "nvme-fabrics/nvme3" });
  add("nvme-subsys0/nvme0n1", { wwid: "eui.7" });
  symlinkSync("session1/sdb/sdb2", join(sysfs, "8:18"));
  const read = (path: string) => {
    const { id, layers } = describeBlockDevice(join(sysfs, path));
    return [id, layers?.map((layer) => layer.slice(sysfs.length + 1))];
  };
  expect(["8:18", "dm-0", "dm-1", "nvme-subsys0/nvme0n1"].map(read)).toEqual([
    ["naa.1-part2", ["session1/sdb"]],
    ["36", ["dm-0", "drbd0", "session1/sdb"]],
    ["LVM-x", undefined],
    ["eui.7", ["nvme-subsys0/nvme0n1", "nvme-fabrics/nvme3"]],
  ]);
});
