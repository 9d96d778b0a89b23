/** `berth restore --undo` and `berth backup test`. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../../support/fleet/fleet-host.ts";
import { agentGuestFiles } from "../../../support/linux-guest/agent-guest.ts";
import { timeoutMs } from "../../jobs/site.ts";
import { BackupSite, directory, soon } from "../site.ts";

let backups: BackupSite;

vi.setConfig({ testTimeout: 3 * timeoutMs });
beforeAll(async () => {
  backups = await BackupSite.start({ db: { disks: ["qcow2", "qcow2"] }, boot: { disks: ["raw"], firmware: "uefi" } });
  await backups.site.setUpBackups();
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

const variables = `$(virsh dumpxml boot | sed -n 's|.*>\\(/.*\\)</nvram>|\\1|p')`;
const setVariables = (text: string) => backups.onHostOf("boot", `printf ${text} | dd of=${variables} conv=notrunc`);
const stateOfBoot = async () => [
  await backups.onHostOf("boot", `head -c 5 ${variables}`),
  ...(await backups.blocksOf("boot")),
];

test("an undone restore brings the disks and snapshots back, on every host, and can be undone too", async () => {
  expect(await backups.refusal("restore db --undo --yes")).toContain("no restore has replaced the disks of db");
  await backups.berth("backup create db");
  await backups.site.write("db", 0, 2, 1);
  await backups.berth("snapshot create db precaution");
  await backups.site.write("db", 1, 3, 2);
  expect(await backups.berth("restore db --yes")).toContain("These snapshots stay with the old disks: precaution");
  await backups.site.write("db", 0, 4, 0);
  await backups.berth("move db --yes");
  await backups.berth("restore db --undo --yes");
  expect(await backups.blocksOf("db")).toEqual(["1 2 0", "1 0 3"]);
  const hostOfDb = async () => (await backups.site.locate("db")).host?.name;
  const released = await hostOfDb();
  await backups.berth("release db --yes");
  await expect.poll(hostOfDb, soon).not.toBe(released);
  await backups.runs("db");
  await expect.poll(() => backups.berth("snapshot revert db precaution --dry-run"), soon).toBeDefined();
  await backups.berth("snapshot revert db precaution --yes");
  expect(await backups.blocksOf("db")).toEqual(["1 2 0", "1 0 0"]);
  expect(await backups.findings()).not.toContain("POLICY_DRIFTED");
  await backups.berth("restore db --undo --yes");
  expect(await backups.blocksOf("db")).toEqual(["4 0 0", "1 0 0"]);
});

test("it brings the firmware state and an external snapshot back", async () => {
  await setVariables("first");
  await backups.berth("backup create boot");
  await backups.berth("snapshot create boot one");
  await backups.site.write("boot", 0, 5, 1);
  await setVariables("later");
  await backups.berth("restore boot --pool p --yes");
  expect(await stateOfBoot()).toEqual(["first", "1 0 0"]);
  await backups.berth("move boot --yes");
  await backups.berth("restore boot --undo --yes");
  await backups.berth("snapshot delete boot one --yes");
  expect(await stateOfBoot()).toEqual(["later", "1 5 0"]);
  expect(await backups.berth("restore boot --undo --dry-run")).toContain("returns to the disks");
});

test("it is refused if the former disk's backing image has changed or is gone", async () => {
  await backups.site.sh(
    `cp base/qcow2 template.qcow2; qemu-img create -f qcow2 -F qcow2 -b ${nasPath}/template.qcow2 thin.qcow2`,
  );
  await backups.adopt(
    "thin",
    `<disk type='file'><driver type='qcow2'/><source file='${nasPath}/thin.qcow2'/><target dev='vda'/></disk>`,
  );
  for (const line of ["backup create thin", "restore thin --yes"]) await backups.berth(line);
  await backups.berth("restore thin --undo --dry-run");
  await backups.site.sh("qemu-io -c 'write -P 7 0 1M' template.qcow2");
  expect(await backups.refusal("restore thin --undo --yes")).toMatch(
    /backing image \S+template.qcow2 is not the image/,
  );
  await backups.site.sh("rm template.qcow2");
  expect(await backups.refusal("restore thin --undo --yes")).toContain("template.qcow2 is missing");
  await backups.berth("delete thin --yes");
});

test("a stopped guest whose image has its data in another file is read each time", async () => {
  await backups.site.sh(
    `qemu-img create -f qcow2 -o data_file=${nasPath}/split.raw,data_file_raw=on split.qcow2 1M; chmod 666 split.*`,
  );
  await backups.adopt(
    "split",
    `<disk type='file'><driver type='qcow2'/><source file='${nasPath}/split.qcow2'/><target dev='vda'/></disk>`,
  );
  for (const line of ["stop split --yes", "backup create split"]) await backups.berth(line);
  await backups.site.sh("qemu-io -f raw -c 'write -P 3 0 64k' split.raw");
  await backups.berth("backup create split");
  expect(await backups.blocksIn(`${(await backups.list("split")).at(-1)?.path}/vda.qcow2`)).toBe("3 0 0");
});

test("it is refused once a former disk has been used or written, and the guest runs on", async () => {
  const [former] = await backups.images("boot");
  await backups.berth("restore boot --yes");
  await backups.site.sh(`printf x | dd of=${former} conv=notrunc`);
  expect(await backups.refusal("restore boot --undo --yes")).toContain("has been written since the restore");
  await backups.berth(`attach db --disk ${nasPath}/db-0.qcow2`);
  await backups.berth("detach db --disk vdc --yes").catch(() => {});
  expect(await backups.refusal("restore db --undo --yes")).toContain("has had one of its former disks again");
  expect([(await backups.site.locate("boot")).state, (await backups.site.locate("db")).state]).toEqual([
    "running",
    "running",
  ]);
});

const digests = () => backups.site.sh(`find ${directory}/*/*-*-* -type f ! -name check.json | sort | xargs sha256sum`);
const leftovers = async () => {
  const script =
    "virsh list --all --name | grep berth-test; ls /var/lib/libvirt/qemu /run/libvirt/berth | grep berth-test";
  const found = backups.site.fleet.hosts.map(({ libvirtd }) => libvirtd.run("sh", "-c", `${script}; true`));
  return (await Promise.all(found)).map(({ stdout }) => stdout).join("");
};

test("the test of a guest without an agent saves its screen, and claims nothing", async () => {
  const before = [await digests(), await stateOfBoot()];
  const said = await backups.berth("backup test boot --wait 3s");
  const [, path, host = ""] =
    /it is not known whether the backup boots\.\s+Its screen is in (\S+) on (h\d)/.exec(said) ?? [];
  expect(path, said).toBeDefined();
  expect(said).toContain("within 3 s");
  expect((await backups.site.fleet.host(host).libvirtd.run("head", "-c4", path as string)).stdout).toContain("PNG");
  expect([await digests(), await stateOfBoot()]).toEqual(before);
  expect(await leftovers()).toBe("");
});

test("a backup of Linux boots without its network, and fails its test if its agent stays silent", async () => {
  await backups.site.sh(`cp -r ${agentGuestFiles()} linux; /sbin/mkfs.ext4 -q linux.raw 16M`);
  const os = `<memory unit='MiB'>192</memory><os><type machine='pc'>hvm</type><kernel>${nasPath}/linux/vmlinuz</kernel>
    <initrd>${nasPath}/linux/initrd</initrd><cmdline>quiet no_timer_check cryptomgr.notests</cmdline></os><features><acpi/></features>`;
  const devices = `<disk type='file'><source file='${nasPath}/linux.raw'/><target dev='vda'/></disk>
    <interface type='bridge'><source bridge='br0'/></interface><tpm><backend type='emulator' version='2.0'/></tpm>
    <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>`;
  await backups.adopt("linux", devices, "bios", (xml) => xml.replace(/<memory.*(?=<devices>)/s, os));
  await expect.poll(() => backups.onHostOf("linux", "virsh dumpxml linux"), soon).toContain("state='connected'");
  await backups.berth("backup create linux");
  const testing = backups.berth("backup test linux");
  const xml = () => backups.onHostOf("linux", "virsh dumpxml $(virsh list --name | grep berth-test)");
  await expect.poll(xml, soon).toContain("<tpm");
  expect(await xml()).not.toMatch(/<interface|linux\.raw/);
  expect(await testing).toContain("boots: its guest agent answered");
  expect(await backups.refusal("backup test linux --wait 1s")).toContain("but not within 1 s of its boot");
  expect(await leftovers()).toBe("");
  expect(await backups.site.sh("find /var/lib/libvirt/swtpm -mindepth 1 -maxdepth 1 | wc -l")).toBe("0\n");
});
