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
  await backups.berth("delete local --yes");
});

test("a restore does not shut down a guest that has the last copy of a removed disk", async () => {
  await onOwner("mkdir -m 755 /run/images");
  await adoptAndBackUp("mail", "/run/images/mail.qcow2");
  const pid = await pidOf("mail");
  await onOwner("rm /run/images/mail.qcow2");
  expect(await backups.refusal("restore mail --yes")).toContain("only the running mail still has that disk");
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
  const number = (await backups.site.agent().rollout()).rollout?.newest?.number;
  await backups.berth("restore app --yes");
  await backups.berth("delete app --disks --yes");
  await backups.berth(`policy rollback --to ${number} --yes`);
  await expect.poll(() => backups.berth("explain app").catch(String), soon).toContain("app.qcow2 is outdated");
  expect((await backups.site.locate("app")).state).not.toBe("running");
});
