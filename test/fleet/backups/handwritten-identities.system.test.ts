/** Guests whose promises state no UUID and no path for their firmware state. The tests build on each other. */
import { writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { osXml } from "../../differential/guest.ts";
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

const tpm = "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>";
const variablesOf = (guest: string) => `$(virsh dumpxml ${guest} | sed -n 's|.*>\\(/.*\\)</nvram>|\\1|p')`;
const mark = (guest: string, word: string) =>
  backups.onHostOf(guest, `printf ${word} | dd of=${variablesOf(guest)} conv=notrunc`);
const markOf = (guest: string) => backups.onHostOf(guest, `head -c 3 ${variablesOf(guest)}`);
const former = async (name: string) =>
  (await backups.site.agent().formerGuests()).items.filter((each) => each.name === name);

/** Promises the guest on h2, with a new image. */
async function promise(guest: string, image: string): Promise<void> {
  const xml = `<domain type='qemu'><name>${guest}</name><memory unit='MiB'>16</memory>${osXml("uefi")}
    <devices><memballoon model='none'/>${diskXml(`${image}.qcow2`)}${tpm}</devices></domain>`;
  const file = `${backups.site.fleet.folder}/${image}.cf`;
  writeFileSync(
    file,
    `bundle agent ${image} {
guest_environments:
  "${guest}" environment_type => "kvm", environment_host => "h2", environment_state => "create", environment_resources => ${image};
}
body environment_resources ${image} { env_spec => "${xml}"; }
body file control { namespace => "${image}"; }
body common control { berth:: bundlesequence => { "default:${image}" }; }
body file control { namespace => "default"; }
`,
  );
  await backups.site.sh(`cp base/qcow2 ${image}.qcow2`);
  await backups.editPolicy(`$r ${file}`);
  await backups.runs(guest);
}

test("a new guest with the UUID of a deleted one does not get its variables", async () => {
  await promise("vault", "first");
  await mark("vault", "one");
  await backups.berth("backup create vault");
  await backups.berth("delete vault --yes");
  await promise("vault", "second");
  expect(await markOf("vault")).not.toBe("one");
  await mark("vault", "two");
  await backups.berth("backup create vault");
});

test("a restore refuses an id and a backup of different guests", async () => {
  const [[first], own] = [await former("vault"), (await backups.list("vault")).find((each) => each.of_present_guest)];
  expect(await backups.refusal(`restore vault --id ${first?.id} --backup ${own?.name} --yes`)).toContain("no such");
});

test("each of the two is restored, although their TPM state has one path", async () => {
  await backups.berth("restore vault --yes");
  await backups.runs("vault");
  expect(await markOf("vault")).toBe("two");
  const [first] = await former("vault");
  await backups.berth("delete vault --yes");
  expect(await backups.berth(`restore vault --id ${first?.id} --yes`)).toContain(`has left ${nasPath}/first.qcow2`);
  await backups.runs("vault");
  expect(await markOf("vault")).toBe("one");
});

test("a renamed guest keeps its variables, also when virsh gives its former name to a domain that is then imported", async () => {
  await promise("app", "third");
  await mark("app", "own");
  await backups.berth("stop app --yes");
  await backups.berth("rename app crm");
  await backups.startOutside("app", "", "uefi");
  const outside = (script: string) => backups.site.owner.libvirtd.run("sh", "-ec", script);
  expect((await outside(`head -c 3 ${variablesOf("app")}`)).stdout).not.toBe("own");
  await outside(`printf new | dd of=${variablesOf("app")} conv=notrunc`);
  const pid = () => outside("cat /run/libvirt/qemu/app.pid").then(({ stdout }) => stdout);
  const before = await pid();
  await expect.poll(() => backups.berth("import app --host h2 --push"), soon).toBeDefined();
  await expect.poll(() => backups.berth("explain app"), soon).toContain("h2 owns it");
  await backups.runs("app");
  expect(await pid()).toBe(before);
  for (const _ of ["first start", "after the policy was applied"]) {
    await backups.berth("start crm");
    await backups.runs("crm");
    expect(await markOf("crm")).toBe("own");
    await backups.berth("stop crm --yes");
  }
});

test("a former guest does not return on a disk on which another was built, and is deleted by its id", async () => {
  await backups.create("shop");
  await backups.berth("delete shop --yes");
  const [{ id = "", kept_disks: [disk] = [] } = {}] = await former("shop");
  await backups.create("copy", ` --image ${disk}`);
  await backups.berth("stop copy --yes");
  await backups.berth(`restore shop --id ${id} --kept-disks --yes`);
  await backups.berth("set shop --up");
  await expect.poll(() => backups.berth("explain shop"), soon).toContain("is a backing image of copy");
  await backups.berth("delete shop --yes");
  await backups.berth("delete copy --disks --yes");

  await backups.berth("clone db shop --down --host h2|h3");
  await backups.berth(`delete shop --id ${id} --disks --yes`);
  await backups.site.sh(`test ! -e ${disk}`);
  expect(await backups.refusal(`restore shop --id ${id} --kept-disks --as old --yes`)).toContain("no former guest");
  await backups.berth("set shop --up");
  await backups.runs("shop");
});

test("a guest that has never run remains the last of its name after its deletion", async () => {
  await backups.berth("delete shop --yes");
  const [kept] = (await former("shop")).at(-1)?.kept_disks ?? [];
  await backups.berth("clone db shop --down --host h2|h3");
  await backups.berth("delete shop --yes");
  await backups.berth("delete shop --disks --yes");
  await backups.site.sh(`test -e ${kept}`);
});

test("a guest returns without the disk that was detached while it was off, and a restore then leaves it off", async () => {
  await backups.create("inn");
  const own = await backups.images("inn");
  await backups.berth("attach inn --disk 2M");
  await expect.poll(() => backups.images("inn"), soon).toHaveLength(own.length + 1);
  const detached = (await backups.images("inn")).find((image) => !own.includes(image));
  await backups.berth("stop inn --yes");
  await backups.berth("detach inn --disk vdb --yes");
  await backups.berth("delete inn --yes");
  const [inn] = await former("inn");
  await backups.berth(`restore inn --id ${inn?.id} --kept-disks --as pub --host h2|h3 --yes`);
  await backups.berth("set pub --up");
  await backups.runs("pub");
  expect(await backups.images("pub")).toEqual(own);

  await backups.berth("backup create pub");
  await backups.berth("stop pub --yes");
  await backups.berth("rename pub bar");
  expect(await backups.berth("restore bar --yes")).toContain("bar is off: ");
  await backups.berth("delete bar --disks --yes");
  await backups.site.sh(`test -e ${detached}`);
});
