/** Every machine is lost, and with them the disks of some guests. Only the backup directory and the key file remain. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { osXml } from "../../differential/guest.ts";
import { type FleetHost, nasPath } from "../../support/fleet/fleet-host.ts";
import { timeoutMs } from "../jobs/site.ts";
import { BackupSite, directory, soon } from "./site.ts";

let backups: BackupSite;
let tpmState: string;

vi.setConfig({ testTimeout: 3 * timeoutMs });
beforeAll(async () => {
  const plain = { disks: ["qcow2"] } as const;
  backups = await BackupSite.start({ kept: plain, idle: plain, half: { disks: ["qcow2", "raw"] } });
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

const uuid = "5afe0000-0000-4000-8000-000000000001";
const safeXml = `<domain type='qemu'><name>safe</name><uuid>${uuid}</uuid><memory unit='MiB'>16</memory>${osXml("uefi")}
  <devices><controller type='usb' model='none'/><memballoon model='none'/>
  <disk type='file'><driver type='qcow2'/><source file='${nasPath}/safe.qcow2'/><target dev='vda'/></disk>
  <tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm></devices></domain>`;
const tpmFolder = `/var/lib/libvirt/swtpm/${uuid}/tpm2`;
const variables = `$(virsh dumpxml safe | sed -n 's|.*>\\(/.*\\)</nvram>|\\1|p')`;
/** swtpm rewrites its own state at each start, so a file beside it stands for the guest's secrets. */
const firmwareOfSafe = () => backups.onHostOf("safe", `cat ${tpmFolder}/secret; head -c 5 ${variables}`);

async function replaceMachine(host: FleetHost): Promise<void> {
  rmSync(host.disk("/var/lib/berth"), { recursive: true });
  await host.powerOn();
  await host.libvirtd.run(
    "sh",
    "-ec",
    "for guest in $(virsh list --all --name); do virsh undefine --nvram $guest; done; rm -rf /var/lib/libvirt/swtpm/*",
  );
  const line = `fleet restore ${directory} --key-file ${backups.keyFile} --host ${host.name}`;
  expect(await backups.site.berth(line, host)).toContain(`This machine is ${host.name}`);
  await backups.site.startBerth(host);
}

test("the schedule backs everything up, with the fleet's keys and TPM state only in sealed form", async () => {
  const { site } = backups;
  await site.sh("cp base/qcow2 safe.qcow2");
  writeFileSync(`${site.fleet.folder}/safe.xml`, safeXml);
  await site.owner.libvirtd.run("virsh", `define ${site.fleet.folder}/safe.xml; start safe`);
  await expect.poll(() => backups.berth("import safe --host h2|h3 --push"), soon).toBeDefined();
  await expect.poll(() => backups.berth("explain safe"), soon).toContain("h2 owns it");
  await backups.onHostOf("safe", `echo sesame > ${tpmFolder}/secret; printf first | dd of=${variables} conv=notrunc`);
  await backups.berth("stop idle --yes");
  await site.setUpBackups();
  await backups.scheduleSoon();
  await expect.poll(() => backups.berth("status"), { ...soon, timeout: 2 * timeoutMs }).toMatch(/Backups +4 good/);
  await expect.poll(() => site.sh(`ls ${directory}/*/hosts | xargs`), soon).toBe("h1 h2 h3\n");
  tpmState = await firmwareOfSafe();
  const [safe] = await backups.list("safe");
  const { firmware } = JSON.parse(await site.sh(`cat ${safe?.path}/guest.json`));
  expect(firmware.map(Object.keys)).toEqual([
    ["kind", "files"],
    ["kind", "sealed"],
  ]);
  expect(await site.sh(`cat ${directory}/*/hosts/h1/*`)).not.toContain("fleet.key");
  const withoutKey = await site.client(site.owner).run("restore safe --yes");
  expect(withoutKey.output).toContain("h2 lacks the recovery key");
});

test("a rebuilt fleet restores the guests whose disks are lost, and replaces no surviving disk", async () => {
  const { site } = backups;
  for (const guest of ["kept", "half"]) await site.write(guest, 0, 9, 1);
  await Promise.all(site.fleet.hosts.map((host) => host.powerCut()));
  for (const file of ["safe.qcow2", "idle-0.qcow2", "half-1.raw"]) rmSync(`${site.fleet.storage}/${file}`);
  await replaceMachine(site.signer);
  const dead = ["h2", "h3"].map((host) => `--dead ${host} --i-have-fenced ${host}`).join(" ");
  await expect
    .poll(() => backups.berth(`reset-quorum --operator tester --reason fire --confirm e2e ${dead}`), soon)
    .toBeDefined();
  await replaceMachine(site.owner);
  await expect.poll(() => backups.refusal("restore --all"), soon).toContain("a newer record may come from h3");
  await replaceMachine(site.fleet.host("h3"));
  await site.fleet.calm([]);
  await backups.runs("kept");

  const output = await backups.refusal("restore --all");
  expect(output).toContain("these guests were not restored: half");
  expect(output).toContain("half-0.qcow2 has survived");
  await backups.runs("safe");
  expect(await firmwareOfSafe()).toBe(tpmState);
  expect([await backups.blocksOf("safe"), await backups.blocksOf("kept")]).toEqual([["1 0 0"], ["1 9 0"]]);
  expect((await site.locate("idle")).state).toBe("shutoff");
  await backups.berth("start idle");
  await backups.berth("restore half --yes");
  expect(await backups.blocksOf("half")).toEqual(["1 0 0", "1 0 0"]);
  await backups.berth("restore --all");
});

test("status reports a scheduled backup that fails", async () => {
  await backups.onAll("mkdir -m 755 /run/missing");
  await backups.scheduleSoon(" --scratch /run/missing");
  await backups.onAll("rmdir /run/missing");
  await expect
    .poll(() => backups.findings(), soon)
    .toMatch(/BACKUP_OVERDUE: .*kept was last backed up .*\/run\/missing/);
  await backups.berth(`backup setup ${directory} --scratch=`);
});

test("another fleet keeps a copy off until it is started, and refreshes it until then", async () => {
  await backups.berth("backup create safe");
  const first = (await backups.list("safe")).at(-1)?.name;
  await backups.site.write("safe", 0, 7, 1);
  await backups.berth("backup create safe");
  const [copy, key] = [`${backups.site.fleet.folder}/../carried-${process.pid}`, readFileSync(backups.keyFile)];
  using _carried = { [Symbol.dispose]: () => rmSync(copy, { recursive: true, force: true }) };
  await backups.site.sh(`cp -a ${directory} ${copy}`);
  await backups.site[Symbol.asyncDispose]();
  backups = await BackupSite.start({ own: { disks: ["qcow2"] } });
  writeFileSync(backups.keyFile, key);
  const source = `--from ${copy} --key-file ${backups.keyFile}`;
  expect(await backups.berth(`backup list ${source}`)).toContain("safe (former)");
  const take = `restore safe ${source} --pool p --host h2|h3 --yes`;
  expect(await backups.berth(`${take} --backup ${first}`)).toContain("the original may still run");
  expect(await backups.berth(take)).toContain("is then deleted");
  expect(await backups.berth(`restore --all ${source}`)).toContain("safe is a copy of it already");
  expect(await backups.site.sh("ls pool | grep -c 'safe.*qcow2$'")).toBe("1\n");
  expect(await backups.berth("get guests safe")).toContain("stopped");
  expect((await backups.site.locate("safe")).state).toBe("shutoff");
  await backups.berth("start safe");
  expect(await firmwareOfSafe()).toBe(tpmState);
  await backups.berth("stop safe --yes");
  expect(await backups.refusal(`${take} --backup ${first}`)).toContain("it has run in this fleet");
  expect(await backups.blocksOf("safe")).toEqual(["1 7 0"]);
});
