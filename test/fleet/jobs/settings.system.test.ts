/** The settings of a guest, commands for several guests, and commands that can be repeated. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { BackupSite, soon } from "../backups/site.ts";
import { timeoutMs } from "./site.ts";

let site: BackupSite;

vi.setConfig({ testTimeout: 2 * timeoutMs });
beforeAll(async () => {
  site = await BackupSite.start({ db: { disks: ["qcow2", "raw"] } });
  await site.site.setUpBackups();
  await site.onAll("ip link show br0 || ip link add br0 up type bridge");
}, 3 * timeoutMs);

afterAll(() => site?.site[Symbol.asyncDispose]());

const stateOf = async (guest: string) => (await site.site.locate(guest)).state;
const targetsOf = (output: string) => [...output.matchAll(/^guest\/(\S+)$/gm)].map(([, name]) => name);

test("a new guest boots with its MAC address, and a repeated command changes nothing", async () => {
  await site.create("app", " --mac 52-54-00-0F-00-31 --if-absent");
  expect(await site.onHostOf("app", "virsh domiflist app")).toContain("52:54:00:0f:00:31");
  const image = `--image ${nasPath}/base/halt.qcow2 --ssh-key ${nasPath}/base/key.pub`;
  for (const line of ["attach app --disk 2M --target vdc", "attach app --bridge br0 --mac 52:54:00:0f:00:32"]) {
    expect(await site.berth(`${line} -o json`)).not.toContain('"unchanged"');
    expect(await site.berth(`${line} -o json`)).toContain('"unchanged"');
  }
  expect(await site.berth(`new app --push --if-absent ${image} -o json`)).toContain('"unchanged"');
  expect(await site.onHostOf("app", "virsh domblklist app | grep -o ' vd[a-y]' | xargs")).toBe("vda vdc");
  expect(await site.refusal("attach app --disk 4M --target vdc")).toContain("has only 2MiB");
  expect(await site.refusal("attach app --bridge br0 --mac 01:00:5e:00:00:01")).toContain("unicast");
  expect(await site.refusal("attach app --bridge br0 --vlan 20")).toMatch(/VLAN/);
  expect(await site.berth("attach db --bridge br0 --mac 52:54:00:0f:00:31 -n")).toContain("also a MAC address of app");
});

test("a new guest takes a medium while it runs", async () => {
  await site.site.sh("truncate -s 1M tools.iso; printf '\\1CD001' | dd of=tools.iso bs=2048 seek=16 conv=notrunc");
  expect(await site.berth(`attach app --cdrom ${nasPath}/tools.iso`)).toContain("This applies now");
  expect(await site.onHostOf("app", "virsh domblklist app")).toMatch(/sda +\S+tools.iso/);
  await site.berth("detach app --cdrom");
});

test("a push warns of a disk that no host has, and of no other", async () => {
  await site.site.sh("cp base/raw other.raw");
  const pushWith = async (file: string) => {
    await site.site.sh("rm -rf /run/site");
    await site.berth("policy pull /run/site");
    await site.site.sh(`sed -i s/db-1.raw/${file}/ /run/site/*.cf`);
    return site.berth("policy push /run/site --dry-run");
  };
  expect(await pushWith("crm-1.raw")).toContain(`db gets the disk ${nasPath}/crm-1.raw, which no reachable host has.`);
  expect(await pushWith("other.raw")).not.toContain("no reachable host has");
});

test("a link goes down and up while the guest runs", async () => {
  const link = () => site.onHostOf("app", "virsh domif-getlink app 52:54:00:0f:00:31");
  for (const state of ["down", "up"]) {
    await site.berth(`set app --link 52:54:00:0f:00:31=${state}`);
    await expect.poll(link, soon).toMatch(new RegExp(` ${state}$`));
  }
});

test("a clone gets its own MAC address, and an address in its seed", async () => {
  await site.berth("clone app twin --mac 52:54:00:0f:00:41 --address 192.0.2.14/24 --gateway 192.0.2.1");
  await site.runs("twin");
  const seed = await site.onHostOf("twin", "grep -a mac_address /run/libvirt/berth/seeds/twin.iso | tr -d '\\0'");
  expect(seed).toMatch(/52:54:00:0f:00:41.*192\.0\.2\.14\/24/);
  expect(await site.berth("clone app third --address 192.0.2.14/24 --dry-run")).toMatch(/warning: .*192.0.2.14.* twin/);
  expect(await site.refusal("clone db other --address 192.0.2.15/24")).toMatch(/no interface|cloud-init/);
});

test("a protected guest refuses what would discard its state, but not a copy", async () => {
  await site.berth("set db --protect --note Payroll:$(x)%24<b> --label finance --priority 80");
  for (const options of ["--label a --remove-label a", "--apart a --with a"])
    expect(await site.refusal(`set app ${options}`)).toContain("a cannot be both");
  await site.berth("set app --label finance --after db --apart db");
  expect(await site.berth("get guests --label finance")).toMatch(
    /^app .* finance +-\ndb .* finance +\(protected\) Payroll:\$\(x\)%24<b>\n$/m,
  );
  expect(targetsOf(await site.berth("backup create --label finance -o name"))).toEqual(["app", "db"]);
  await site.berth("snapshot create db one");
  for (const line of ["delete db", "delete db --disks", "restore db", "restore db --undo", "snapshot revert db one"])
    expect(await site.refusal(`${line} --yes`)).toContain("db is protected");
  await site.berth("restore db --as copy --host h2|h3 --yes");
  await expect.poll(() => site.berth("get guests copy"), soon).toMatch(/LABELS\ncopy .* finance\n$/);
  await site.berth("delete copy --yes");
  await site.berth("set db --no-protect");
  await site.berth("snapshot revert db one --dry-run");
  await site.berth("snapshot delete db one --yes");
});

test("a command for several guests reports each, and fails if one has failed", async () => {
  expect(await site.refusal("stop --label finanze")).toContain("The labels are finance");
  expect(await site.berth("stop db --label finance")).toMatch(/app is off.*db is stopped by.*db is off/s);
  expect([await stateOf("app"), await stateOf("db"), await stateOf("twin")]).toEqual(["shutoff", "shutoff", "running"]);
  const said = await site.refusal("start app nobody db -o name");
  expect(said).toMatch(/warning: nobody: .*app is running on.*db is running on.*the start has failed for nobody/s);
  expect(targetsOf(said)).toEqual(["app", "db"]);
  expect(targetsOf(await site.berth("reboot app db --force -o name"))).toEqual(["app", "db"]);
  const hosts = async () => [(await site.site.locate("db")).host?.name, (await site.site.locate("twin")).host?.name];
  const before = await hosts();
  await site.berth("move db twin --yes");
  expect((await hosts()).filter((host, index) => host === before[index])).toEqual([]);
});

test("guests that move together are planned together", async () => {
  const hostOf = async (guest: string) => (await site.site.locate(guest)).host?.name;
  if ((await hostOf("app")) === (await hostOf("db"))) await site.berth("move app --yes");
  await expect.poll(() => site.berth("move app --dry-run"), soon).toMatch(/warning: .*apart/);
  expect(await site.berth("move app db --dry-run")).not.toMatch(/warning: .*apart/);
  expect(await site.refusal("move app nobody --dry-run")).toContain("the move has failed for nobody");
});

test("a guest that is off does not count a detached disk or interface as present", async () => {
  const path = await site.onHostOf("app", "virsh domblklist app | awk '$1 == \"vdc\" { print $2 }'");
  const nic = "--bridge br0 --mac 52:54:00:0f:00:32";
  for (const line of ["stop app", "detach app --disk vdc", "detach app --mac 52:54:00:0f:00:32"])
    await site.berth(line);
  expect(await site.refusal("attach app --disk 2M --target vdc")).toContain("has not released its disk vdc");
  for (const line of [`attach app --disk ${path} --target vdc`, `attach app ${nic}`]) {
    expect(await site.berth(line)).not.toContain("already has");
    expect(await site.berth(line)).toContain("already has");
  }
  await site.berth("start app");
  expect(await site.onHostOf("app", "virsh domblklist app; virsh domiflist app")).toMatch(
    new RegExp(`vdc +${path}.*0f:00:32`, "s"),
  );
});

test("a deletion names the guests that start after the deleted one", async () => {
  expect(await site.berth("delete db --dry-run")).toContain("The start order of app names db");
});

test("one disk moves to a pool, and the other stays", async () => {
  expect(await site.refusal("set db --pool vdq=p")).toContain("vda, vdb");
  expect(await site.refusal("set db --pool vda=p,vdb=q")).toContain("names several pools");
  expect(await site.berth("set db --pool vda=p,vdb=p --dry-run")).toMatch(/vda.*vdb/s);
  await site.site.write("db", 1, 2, 1);
  await site.berth("set db --pool vdb=p");
  expect(await site.images("db")).toEqual([`${nasPath}/db-0.qcow2`, expect.stringContaining(`${nasPath}/pool/`)]);
  expect(await site.blocksOf("db")).toEqual(["1 0 0", "1 2 0"]);
});

test("an import of all guests names those that it leaves on other hosts", async () => {
  await site.startOutside("mail", "");
  await expect.poll(() => site.refusal("import --all --push"), soon).toContain("Import these by name: mail on h2.");
});
