/** Guests, disks and backups that have the name or the path of another one, or have changed their own. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskXml } from "../disks/site.ts";
import { timeoutMs } from "../jobs/site.ts";
import { BackupSite, soon } from "./site.ts";

let backups: BackupSite;

vi.setConfig({ testTimeout: 2 * timeoutMs });
beforeAll(async () => {
  backups = await BackupSite.start({ db: { disks: ["qcow2"] } });
  await backups.site.setUpBackups();
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

const tokenOf = async (line: string) => /--plan \S+/.exec(await backups.berth(`${line} --dry-run`));

test("a guest on the path of one that was deleted without its disk does not get that one's backups", async () => {
  await backups.create("blog");
  await backups.berth("backup create blog");
  await backups.berth("delete blog --yes");
  await expect.poll(() => backups.berth("get former-guests"), soon).toContain("blog");
  await backups.site.sh("mv blog.qcow2 blog.old");
  await backups.create("blog");
  await backups.berth("set blog --pool p --yes");
  expect(await backups.refusal("restore blog --yes")).toContain("another guest that has had the name blog");
  await backups.berth("delete blog --disks --yes");
});

test("a restore replaces a disk that has moved to another bus since the backup, or since the last restore", async () => {
  await backups.site.sh("cp base/qcow2 bus.qcow2");
  await backups.adopt("bus", diskXml("bus.qcow2"));
  await backups.berth("backup create bus");
  await backups.site.write("bus", 0, 9, 1);
  await backups.berth("stop bus --yes");
  await backups.editPolicy(
    "/bus.qcow2/,/<\\/disk>/ { s/dev=(.)vda. bus=.virtio./dev=\\1sda\\1 bus=\\1scsi\\1/; /<address/d }",
  );
  await backups.berth("start bus");
  await backups.berth("restore bus --yes");
  expect(await backups.blocksOf("bus")).toEqual(["1 0 0"]);
  expect(await backups.onHostOf("bus", "virsh domblklist bus")).toMatch(/^ ?sda /m);
  await backups.berth("stop bus --yes");
  await backups.editPolicy(
    "/berth-bus-/,/<\\/disk>/ { s/dev=(.)sda. bus=.scsi./dev=\\1vdc\\1 bus=\\1virtio\\1/; /<address/d }",
  );
  expect(await backups.berth("restore bus --dry-run")).not.toContain("detached");
  await backups.berth("start bus");
  const [before = ""] = await backups.images("bus");
  await backups.berth("restore bus --yes");
  expect(await backups.images("bus")).toEqual([expect.not.stringContaining(before)]);
  expect(await backups.onHostOf("bus", "virsh domblklist bus")).toMatch(/^ ?vdc /m);
});

test("a token confirms one job only", async () => {
  await backups.berth("snapshot create db once");
  const line = `snapshot revert db once --yes ${await tokenOf("snapshot revert db once")}`;
  await backups.berth(line);
  expect(await backups.refusal(line)).toContain("already used");
  await backups.berth("snapshot delete db once --yes");
});

test("neither virsh nor a job writes to a backup's file that has become a stopped guest's disk", async () => {
  await backups.site.sh("cp base/qcow2 app.qcow2");
  await backups.adopt("app", diskXml("app.qcow2"));
  await backups.berth("backup create app");
  await backups.berth("stop app --yes");
  const [{ name } = { name: "" }] = await backups.list("app");
  await backups.site.sh(`rm app.qcow2; ln -s ${nasPath}/backup/*/*/${name}/vda.qcow2 app.qcow2`);
  for (const line of ["set app --disk 64M --yes", "snapshot create app inside"])
    expect(await backups.refusal(line)).toContain("belongs to a backup");
  await expect(backups.site.owner.libvirtd.run("virsh", "start", "app")).rejects.toThrow("Failed to start");
  await backups.berth("backup verify app");
});

test("a guest that runs on an overlay of a backup is not imported", async () => {
  const [{ name } = { name: "" }] = await backups.list("app");
  await backups.site.sh(
    `chmod -R a+rX backup; qemu-img create -f qcow2 -F qcow2 -b backup/*/*/${name}/vda.qcow2 top.qcow2`,
  );
  await backups.startOutside("top", diskXml("top.qcow2"));
  await expect.poll(() => backups.refusal("import top --push"), soon).toContain("belongs to a backup");
});
