/** Guests keep their identity through renames and reused names. The tests build on each other. */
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

const tpm = "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>";
const variablesOf = (guest: string) => `$(virsh dumpxml ${guest} | sed -n 's|.*>\\(/.*\\)</nvram>|\\1|p')`;
const mark = (guest: string, word: string) =>
  backups.onHostOf(guest, `printf ${word} | dd of=${variablesOf(guest)} conv=notrunc`);
const markOf = (guest: string) => backups.onHostOf(guest, `head -c 3 ${variablesOf(guest)}`);
const policyNumber = async () => (await backups.site.agent().rollout()).rollout?.newest?.number;
const former = async (name: string) =>
  (await backups.site.agent().formerGuests()).items.filter((each) => each.name === name);
const ownBackups = async (guest: string) =>
  (await backups.list(guest)).filter((each) => each.of_present_guest && (each.renamed_to ?? each.guest) === guest);

async function identityOf(guest: string) {
  const xml = await backups.onHostOf(guest, `virsh dumpxml ${guest}`);
  const [uuid, mac, seed] = [/<uuid>(.*)</, /mac address='(.*)'/, /seeds\/(.*)\.iso/].map(
    (each) => each.exec(xml)?.[1],
  );
  return { uuid, mac, seed, images: await backups.images(guest) };
}

async function failOver(guest: string): Promise<void> {
  const { host } = await backups.site.locate(guest);
  await backups.berth(`move ${guest} --boot --yes`);
  await expect.poll(async () => (await backups.site.locate(guest)).host?.name, soon).not.toBe(host?.name);
  await backups.runs(guest);
}

let app: Awaited<ReturnType<typeof identityOf>>;
let beforeRename: number | undefined;

test("a renamed guest keeps its disks, snapshots, backups and addresses, and stays off", async () => {
  await backups.create("app");
  await failOver("app");
  await backups.berth("snapshot create app first");
  await backups.berth("backup create app");
  [app, beforeRename] = [await identityOf("app"), await policyNumber()];
  expect(await backups.refusal("rename app crm")).toContain("berth stop app");
  await backups.berth("stop app --yes");
  expect(await backups.refusal("rename app db")).toContain("already has a guest named db");
  await backups.berth("rename app crm");
  await expect.poll(async () => (await backups.site.locate("app")).state, soon).toBe("undefined");
  expect(await backups.berth("explain crm")).toContain("stopped");
  expect(await backups.berth("snapshot list crm")).toContain("first");
  expect(await ownBackups("crm")).toHaveLength(1);
});

test("its old name is free for a guest with its own disk, UUID and backups", async () => {
  await backups.create("app");
  const successor = await identityOf("app");
  expect(successor.images[0]).toMatch(/app-[\da-f]{8}\.qcow2$/);
  expect(successor.uuid).not.toBe(app.uuid);
  expect(await ownBackups("app")).toEqual([]);
  expect(await backups.refusal("restore app --yes")).toContain("of another guest");
  await failOver("app");
  await backups.berth("start crm");
  await backups.runs("crm");
  expect(await identityOf("crm")).toEqual({ ...app, seed: "crm" });
  await failOver("crm");
  expect(await identityOf("crm")).toEqual({ ...app, seed: "crm" });
  await backups.berth("delete app --disks --yes");
  expect(await backups.images("crm")).toEqual(app.images);
  await backups.site.sh(`test -e ${app.images[0]}`);
});

test("a promise that repeats an id is refused, and the first guest runs on", async () => {
  const pid = await backups.onHostOf("crm", "cat /run/libvirt/qemu/crm.pid");
  const tag = /berth_id=[\w.-]+/.exec(await backups.berth("promises -o json"))?.[0];
  const copy = `/^guest_environments:/a "twin" environment_type => "kvm", environment_host => "any", meta => { "${tag}" };`;
  await expect(backups.editPolicy(`0,/^guest_environments:/{${copy}\n}`)).rejects.toThrow("same tag berth_id");
  expect(await backups.onHostOf("crm", "cat /run/libvirt/qemu/crm.pid")).toBe(pid);
});

test("a rollback to before the rename returns the old name with the newest state", async () => {
  await backups.berth("snapshot create crm second");
  await backups.berth("stop crm --yes");
  await backups.berth(`policy rollback --to ${beforeRename} --wait --yes`);
  await backups.runs("app");
  expect(await identityOf("app")).toEqual(app);
  expect(await backups.berth("snapshot list app")).toContain("second");
  expect(await ownBackups("app")).toHaveLength(1);
});

let beforeReuse: number | undefined;

test("after a reuse of its name, a rollback brings a guest back with its firmware state", async () => {
  for (const [file, word] of [
    ["first", "one"],
    ["second", "two"],
  ] as const) {
    await backups.site.sh(`cp base/qcow2 ${file}.qcow2`);
    await backups.adopt("vault", diskXml(`${file}.qcow2`) + tpm, "uefi");
    await mark("vault", word);
    await backups.berth("backup create vault");
    await backups.berth("stop vault --yes");
    await backups.berth("start vault");
    beforeReuse ??= await policyNumber();
    await backups.berth("delete vault --yes");
  }
  expect(await former("vault")).toMatchObject([
    { kept_disks: [`${nasPath}/first.qcow2`], backups: 1 },
    { kept_disks: [`${nasPath}/second.qcow2`], backups: 1 },
  ]);
  await backups.berth(`policy rollback --to ${beforeReuse} --wait --yes`);
  await backups.runs("vault");
  expect([await backups.images("vault"), await markOf("vault")]).toEqual([[`${nasPath}/first.qcow2`], "one"]);
  expect(await ownBackups("vault")).toHaveLength(1);
});

test("an earlier guest returns on its kept disks beside the present one, or is deleted", async () => {
  const [second] = await former("vault");
  await backups.berth(`restore vault --id ${second?.id} --kept-disks --as safe --host h2|h3 --yes`);
  await backups.berth("set safe --up");
  await backups.runs("safe");
  expect([await markOf("safe"), await markOf("vault")]).toEqual(["two", "one"]);
  expect(await ownBackups("safe")).toHaveLength(1);

  await backups.berth("delete app --yes");
  await backups.create("app");
  const [first] = await former("app");
  expect(first).toMatchObject({ kept_disks: [app.images[0]] });
  await backups.berth(`delete app --id ${first?.id} --disks --yes`);
  await backups.site.sh(`test ! -e ${app.images[0]}`);
  expect(await former("app")).toMatchObject([{ id: first?.id, kept_disks: [], backups: 1 }]);
  await backups.berth(`restore app --id ${first?.id} --as old-app --yes`);
  await backups.runs("old-app");
  await backups.runs("app");
});

test("a rename ends on another host if the guest's own loses its power meanwhile", async () => {
  const { site } = backups;
  await site.write("db", 0, 7, 0);
  const { host = site.owner } = await site.locate("db");
  await backups.berth("stop db --yes");
  const trace = site.gate.trace("db", { index: 2, step: "take-name", moment: "before", count: 1 });
  const renamed = backups.berth("rename db sql");
  await expect.poll(() => trace.isHeld, soon).toBe(true);
  await host.powerCut();
  trace.runTo(undefined);
  await renamed;
  await backups.berth("start sql");
  await backups.runs("sql");
  expect(await backups.blocksOf("sql")).toEqual(["7 0 0"]);
});
