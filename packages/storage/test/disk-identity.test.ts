import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { guestDisks, parseXml } from "@berth/domain-xml";
import { describe, expect, test } from "vitest";
import { type DiskHost, diskHost, diskIdentity } from "../src/disk-identity.ts";
import { parseMounts, placeOfPath, readMounts } from "../src/mounts.ts";

const mountinfo = (lines: readonly string[]) =>
  parseMounts(lines.map((line, index) => `${index} 1 0:${index} ${line}`).join("\n"));
const root = "/ / rw - ext4 /dev/sda1 rw";

/** A host with these mounts whose local files and devices are told apart by their paths. */
function hostWith(...lines: string[]): DiskHost {
  return {
    mounts: mountinfo([root, ...lines]),
    fileId: (path) => `ino of ${path}`,
    deviceId: (path) => `id of ${path}`,
    isLocalDevice: () => false,
  };
}

function disksOf(...disks: string[]) {
  const parse = parseXml(`<domain><devices>${disks.join("")}</devices></domain>`);
  if (!parse.ok) throw new Error(parse.problem.message);
  return guestDisks(parse.root);
}

function nameOf(host: DiskHost, disk: string): string | undefined {
  const [found] = disksOf(disk);
  return found === undefined ? undefined : diskIdentity(found, host).name;
}

const file = (path: string) => `<disk type='file'><source file='${path}'/></disk>`;
const network = (protocol: string, name: string, server: string) =>
  `<disk type='network'><source protocol='${protocol}' name='${name}'><host name='${server}'/></source></disk>`;

describe("the disks of a definition", () => {
  test("are the guest's alone unless they are read only, shared, or a medium", () => {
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

describe("a disk's name", () => {
  test("is one on all hosts that mount a server's folder, wherever and however deep", () => {
    const one = hostWith("/ /srv/vm rw - nfs4 nas:/export/vm rw");
    const other = hostWith("/ /mnt/my\\040disks rw - nfs4 NAS:/ rw");
    expect(nameOf(one, file("/srv/vm/g.img"))).toBeDefined();
    expect(nameOf(other, file("/mnt/my disks/export/vm/g.img"))).toBe(nameOf(one, file("/srv/vm/g.img")));
    expect(nameOf(one, file("/srv/vm/h.img"))).not.toBe(nameOf(one, file("/srv/vm/g.img")));
  });

  test("is another one for one path on two hosts of which each has its own file there", () => {
    const other = { ...hostWith(), fileId: () => "another inode" };
    expect(nameOf(hostWith(), file("/var/g.img"))).not.toBe(nameOf(other, file("/var/g.img")));
  });

  test("needs no server where pool and image, or target and unit, say it all", () => {
    const host = hostWith();
    for (const protocol of ["rbd", "iscsi", "gluster"])
      expect(nameOf(host, network(protocol, "a/b", "m1"))).toBe(nameOf(host, network(protocol, "a/b", "m2")));
    expect(nameOf(host, network("nbd", "a", "m1"))).not.toBe(nameOf(host, network("nbd", "a", "m2")));
  });

  test("is not there for a socket of this host, and for what is mounted on first use", () => {
    const socket =
      "<disk type='network'><source protocol='nbd'><host transport='unix' socket='/run/n'/></source></disk>";
    expect(nameOf(hostWith(), socket)).toBeUndefined();
    expect(nameOf(hostWith("/ /net rw - autofs /etc/auto.net rw"), file("/net/nas/g.img"))).toBeUndefined();
  });
});

test("a link is followed to a server's folder, and nothing is asked of the server", () => {
  const mounts = mountinfo([root, "/ /mnt/nas rw - nfs4 nas:/vm rw"]);
  const asked: string[] = [];
  const place = placeOfPath("/var/images/a/g.img", mounts, (path) => {
    asked.push(path);
    return path === "/var/images" ? "../mnt/nas" : undefined;
  });
  expect(place).toMatchObject({ local: "/mnt/nas/a/g.img", path: "/a/g.img", mount: { source: "nas:/vm" } });
  expect(asked.filter((path) => path.startsWith("/mnt/nas"))).toEqual([]);
});

test("two paths of one real file are one disk, and two files are two", () => {
  const folder = mkdtempSync(join(tmpdir(), "berth-disk-"));
  const [disk, link, other] = ["disk", "link", "other"].map((name) => join(folder, name)) as [string, string, string];
  writeFileSync(disk, "");
  writeFileSync(other, "");
  symlinkSync("disk", link);
  const host = diskHost(readMounts());
  expect(nameOf(host, file(link))).toBe(nameOf(host, file(disk)));
  expect(nameOf(host, file(disk))).not.toBe(nameOf(host, file(other)));
  expect(nameOf(host, file(join(folder, "none")))).toBeUndefined();
  rmSync(folder, { recursive: true });
});
