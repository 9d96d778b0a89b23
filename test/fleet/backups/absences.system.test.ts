/** What a restore concludes from a file that is not there, and what it leaves for a later rollback. */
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

const pidOf = (guest: string) => backups.onHostOf(guest, `cat /run/libvirt/qemu/${guest}.pid`);
const newestPolicy = async () => (await backups.site.agent().rollout()).rollout?.newest?.number;
const onOwner = (script: string) => backups.site.owner.libvirtd.run("sh", "-ec", script);

async function adoptAndBackUp(guest: string, image: string, more = ""): Promise<void> {
  await onOwner(`cp ${nasPath}/base/qcow2 ${image}`);
  await backups.adopt(guest, diskXml(image) + more);
  await backups.berth(`backup create ${guest}`);
}

test("`restore --all` does not take a disk on an unmounted local file system for lost", async () => {
  await onOwner(
    "mkdir -m 755 /run/data /run/real; mount -t tmpfs -o mode=755 data /run/real; mount -B /run/real /run/data",
  );
  await adoptAndBackUp("local", "/run/data/local.qcow2");
  await backups.berth("stop local --yes");
  await onOwner("umount -l /run/data");
  expect(await backups.refusal("restore --all")).toContain("its storage is not mounted");
  expect((await onOwner("ls /run/data")).stdout).toBe("");
  expect(await backups.berth("delete local --disks --yes")).toContain(
    "local.qcow2 is kept, because its storage is not",
  );
});

test("a restore does not shut down a guest that has the last copy of a removed disk", async () => {
  await onOwner("mkdir -m 755 /run/images");
  await adoptAndBackUp("mail", "/run/images/mail.qcow2");
  const pid = await pidOf("mail");
  for (const script of [`cp ${nasPath}/base/qcow2 new; mv new mail.qcow2`, "rm mail.qcow2"]) {
    await onOwner(`cd /run/images; ${script}`);
    expect(await backups.refusal("restore mail --yes")).toContain("only the running mail still has that disk");
  }
  expect(await pidOf("mail")).toBe(pid);
  await backups.berth("stop mail --yes");
  expect(await backups.berth("restore mail --yes")).toContain("The old disk /run/images/mail.qcow2 is missing");
  await backups.berth("delete mail --disks --yes");
});

test("a restore does not shut down a guest whose medium is gone", async () => {
  const drive = `<disk type='file' device='cdrom'><source file='${nasPath}/tools.iso'/><target dev='hdc'/></disk>`;
  await backups.site.sh("truncate -s 1M tools.iso");
  await adoptAndBackUp("app", `${nasPath}/app.qcow2`, drive);
  const pid = await pidOf("app");
  await backups.site.sh("mv tools.iso away.iso");
  expect(await backups.refusal("restore app --yes")).toMatch(/app could not start again.*tools\.iso/);
  expect(await pidOf("app")).toBe(pid);
  await backups.site.sh("mv away.iso tools.iso");
});

test("after a restored guest is deleted with its disks, no rollback starts it on the disk that was kept", async () => {
  const number = await newestPolicy();
  await backups.berth("restore app --yes");
  await backups.berth("delete app --disks --yes");
  await backups.berth(`policy rollback --to ${number} --yes`);
  // The first host gives the guest up, and records its definition before the second one tries.
  for (const host of backups.site.fleet.hosts.filter((each) => each !== backups.site.signer))
    await expect
      .poll(async () => (await backups.site.client(host).run("events --since 10m")).output, soon)
      .toContain("app.qcow2 is outdated");
  expect((await backups.site.locate("app")).state).not.toBe("running");
  await backups.berth("delete app --yes");
  await backups.berth("restore app --yes");
  await backups.runs("app");
  expect(await backups.images("app")).not.toContain(`${nasPath}/app.qcow2`);
});

test("a successor whose disk is created in the kept file of a deleted guest does not get its backups", async () => {
  await adoptAndBackUp("shop", `${nasPath}/shop.qcow2`);
  const number = await newestPolicy();
  await backups.berth("delete shop --yes");
  await backups.site.sh("qemu-img create -f qcow2 shop.qcow2 8M");
  await backups.berth(`policy rollback --to ${number} --yes`);
  await backups.runs("shop");
  expect(await backups.refusal("restore shop --yes")).toContain("another guest that has had the name shop");
});

/** Runs the script on the guest's host while the restore's copy hangs. */
async function duringCopy<Result>(guest: string, script: string, restore: () => Promise<Result>): Promise<Result> {
  const count = async () => (await backups.site.sh("find .")).split(`berth-${guest}-vda`).length;
  const [before, hanging] = [await count(), backups.hangCopies(nasPath)];
  const result = restore();
  await expect.poll(count, soon).toBeGreaterThan(before);
  await backups.onHostOf(guest, script);
  hanging[Symbol.dispose]();
  return result;
}

test("a restored guest keeps the hardware that it has got during the copy", async () => {
  await adoptAndBackUp("wiki", `${nasPath}/wiki.qcow2`);
  await backups.site.sh("cp base/qcow2 extra.qcow2");
  const attach = `virsh attach-disk wiki ${nasPath}/extra.qcow2 vdb --subdriver qcow2 --config`;
  await duringCopy("wiki", attach, () => backups.berth("restore wiki --yes"));
  expect(await backups.images("wiki")).toEqual([expect.stringContaining("berth-wiki-vda"), `${nasPath}/extra.qcow2`]);
});

test("a restore is taken back if the disk that it replaces moves during the copy", async () => {
  const move = `virsh snapshot-create-as wiki --disk-only --no-metadata --diskspec vda,file=${nasPath}/top.qcow2 --diskspec vdb,snapshot=no`;
  const refusal = await duringCopy("wiki", move, () => backups.refusal("restore wiki --yes"));
  expect(refusal).toContain(`has got the disk ${nasPath}/top.qcow2`);
  await backups.runs("wiki");
  expect(await backups.images("wiki")).toContain(`${nasPath}/top.qcow2`);
});

test("a restore is taken back if the guest's file is removed during the copy", async () => {
  await adoptAndBackUp("crm", "/run/images/crm.qcow2");
  const pid = await pidOf("crm");
  const refusal = await duringCopy("crm", "rm /run/images/crm.qcow2", () =>
    backups.refusal("restore crm --pool p --yes"),
  );
  expect(refusal).toContain("only the running crm still has that disk");
  expect(await pidOf("crm")).toBe(pid);
});

test("`restore --all` is taken back if a lost disk reappears during the copy", async () => {
  for (const guest of ["crm", "wiki"]) await backups.berth(`delete ${guest} --yes`);
  await adoptAndBackUp("erp", `${nasPath}/erp.qcow2`);
  await backups.berth("stop erp --yes");
  await backups.site.sh("mv erp.qcow2 erp.away");
  const refusal = await duringCopy("erp", `mv ${nasPath}/erp.away ${nasPath}/erp.qcow2`, () =>
    backups.refusal("restore --all --yes"),
  );
  expect(refusal).toContain("the disks of erp have reappeared");
  expect(await backups.images("erp")).toEqual([`${nasPath}/erp.qcow2`]);
});
