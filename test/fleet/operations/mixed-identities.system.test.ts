/** Guests and backups of the latest release get their ids while the fleet is upgraded. The tests build on each other. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { installReleasedCheckout, releases } from "../../support/released-checkout.ts";
import { BackupSite, directory, soon } from "../backups/site.ts";
import { timeoutMs } from "../jobs/site.ts";

const checkout = installReleasedCheckout(releases.latest);
let backups: BackupSite;

vi.setConfig({ testTimeout: 2 * timeoutMs });
beforeAll(async () => {
  backups = await BackupSite.start({ db: { disks: ["qcow2"] }, moved: { disks: ["raw"] } }, { checkout });
  await backups.site.setUpBackups();
  await backups.create("blog");
  for (const guest of ["db", "moved", "blog"]) await backups.berth(`backup create ${guest}`);
  await backups.berth("delete blog --disks --yes");
  await backups.onHostOf(
    "moved",
    `virsh blockcopy moved vda ${nasPath}/copy.raw --format raw --transient-job --wait --pivot`,
  );
}, 3 * timeoutMs);

afterAll(() => backups?.site[Symbol.asyncDispose]());

async function upgrade(...names: readonly string[]): Promise<void> {
  for (const host of names.map((name) => backups.site.fleet.host(name))) {
    await host.upgradeAgent();
    await expect.poll(() => host.isReady(["h1", "h2", "h3"]), soon).toBe(true);
  }
}

const owners = async (guest: string) =>
  (await backups.list(guest)).map((each) => (each.in_doubt ? "doubt" : each.of_present_guest ? "own" : "former"));

test("while a member runs the latest release, no id is written into policy, and a rename is refused", async () => {
  await upgrade("h1", "h2");
  await backups.create("blog");
  await backups.berth("clone db db2 --down");
  expect(await backups.berth("promises -o json")).not.toContain("berth_id");
  expect(await backups.refusal("rename db2 db3")).toContain("h3 is too old");
});

test("its backups are assigned once, and one in doubt is restored only by its name", async () => {
  await upgrade("h3");
  await backups.berth(`backup setup ${directory}`);
  expect([await owners("db"), await owners("blog"), await owners("moved")]).toEqual([["own"], ["former"], ["doubt"]]);
  const stored = () => backups.site.sh(`ls ${directory}/*/*/owners.json | wc -l`);
  await expect.poll(stored, soon).toMatch(/^3\s*$/);
  expect(await backups.refusal("restore moved --yes")).toContain("choose a backup with --backup");
  await backups.berth(`restore moved --backup ${(await backups.list("moved"))[0]?.name} --yes`);
  expect(await backups.blocksOf("moved")).toEqual(["1 0 0"]);
});

test("its guests keep their UUID and backups through a rename and a block copy", async () => {
  const uuid = await backups.onHostOf("db", "virsh domuuid db");
  await backups.onHostOf(
    "db",
    `virsh blockcopy db vda ${nasPath}/db.copy --format qcow2 --transient-job --wait --pivot`,
  );
  await backups.berth("stop db --yes");
  await backups.berth("rename db sql");
  await backups.berth("start sql");
  await backups.runs("sql");
  expect([await backups.onHostOf("sql", "virsh domuuid sql"), await owners("sql")]).toEqual([uuid, ["own"]]);
});
