/**
 * Repairs that need the operator, and the replacement of a whole server.
 * @module-tag exclusive
 */
import { beforeAll, expect, it } from "vitest";
import { readSectors } from "../scenarios/lab-testbed.ts";
import { checkData, nextWrite, settle } from "../scenarios/scenarios.ts";
import { dataFaults } from "../scenarios/writing-guest.ts";
import { linear, linkedHosts, soon, useMirroredSite } from "./drbd-site.ts";
import { createImage, smallGuest } from "./manual.ts";

const site = useMirroredSite({ sdb: linear(1, 120) });
const { berth, failing, volume, stateOf, untilInSync } = site;

const volumesOnH1 = async () => (await site.sh("h1", "ls /dev/drbd/by-res")).split("\n");

beforeAll(async () => {
  await berth(`pool add main drbd:vg0 ${linkedHosts}`);
  await berth("set db --pool main");
  await berth("attach db --disk 4M");
});

it("a repair runs while the guest has a job that waits", async () => {
  const [growing, lost] = [await volume("db-hda"), await volume("db-vda")];
  await site.sh("h2", `drbdadm pause-sync ${growing}; drbdadm invalidate ${growing}; drbdadm detach ${lost}`);
  expect(await failing("set db --disk hda=12M --timeout 1s")).toMatch(/waits: .*not in sync/);
  expect(await berth("pool repair db")).toContain(`${lost} on h2 is attached again`);
  await untilInSync(lost);
  expect(await site.job("waiting")).toContain("set db");
  await site.sh("h2", `drbdadm resume-sync ${growing}`);
  await expect.poll(() => site.ask("get jobs"), soon).not.toMatch(/waiting|running/);
  expect(await site.sh("h2", `blockdev --getsize64 /dev/vg0/${growing}`)).toBe(String(12 << 20));
});

it("a replica with data that no record covers is overwritten only with --from", async () => {
  const name = await volume("db-vda");
  await site.detach();
  await site.sh("h2", `drbdadm detach ${name}`);
  await site.sh(
    "h1",
    `drbdadm primary ${name}; echo later | dd of=/dev/drbd/by-res/${name}/0 conv=fsync
    udevadm settle; drbdadm secondary ${name}`,
  );
  for (const option of ["", "--from h2"])
    expect(await failing(`pool repair main ${option}`)).toContain("add --from h1");
  expect(await stateOf("h1", name)).toContain("UpToDate/Diskless");
  await berth("pool repair main --from h1");
  await untilInSync(name);
  expect(await site.sh("h2", `dd if=/dev/vg0/${name} bs=512 count=1 iflag=direct | head -c 5`)).toBe("later");
});

it("a reinstalled host gets every replica back, also that of a stopped guest", async () => {
  await site.sh(
    "h1",
    `cd /run; ${createImage}
    berth new idle --pool main --host h1 --image debian.qcow2 --ssh-key key.pub --bridge br0 --push ${smallGuest}`,
  );
  await expect.poll(() => site.sh("h1", "virsh domstate idle"), soon).toBe("running");
  await berth("stop idle --yes");
  await site.bed.powerCut("h2");
  site.wipe("h2");
  await site.bed.powerOn("h2");

  await site.join("h2");
  await site.sh("h2", "vgcreate vg0 /dev/mapper/sdb");
  await expect.poll(() => site.ask("status"), soon).toContain("3 of 3 voters");
  const output = await berth("pool repair main");
  const names = await volumesOnH1();
  expect(names).toHaveLength(3);
  for (const name of names) {
    expect(output).toContain(`${name} on h2 is created anew`);
    await untilInSync(name);
  }
  expect(await settle(site.bed)).toBe("h1");
  expect(await berth("pool verify main")).toContain("are equal");
});

it("a running and a stopped guest leave a dead host for a pool with its replacement", async () => {
  await site.bed.powerCut("h2");
  await site.addMachine("h4");
  await site.join("h4");
  await site.sh("h4", "vgcreate vg0 /dev/mapper/sdb");
  await expect.poll(() => site.ask("get hosts"), soon).toMatch(/^h4 +\S+ +up/m);
  const run = await site.sh("h1", "virsh domid db");

  await berth("pool add second drbd:vg0 --hosts h1=10.79.0.1,h4=10.79.0.4");
  for (const guest of ["db", "idle"]) await berth(`set ${guest} --pool second`);
  await checkData(site.bed, "h1");
  expect(await site.sh("h1", "virsh domid db")).toBe(run);
  const replicaOnH4 = (guest: string) =>
    readSectors(site.machine("h4"), `$(ls /dev/vg0/*-${guest}-* | head -n 1)`, "iflag=direct");
  expect(dataFaults([...site.bed.guest.acknowledged], await replicaOnH4("db"))).toEqual([]);
  expect(new Set((await replicaOnH4("idle")).subarray(1 << 20, 2 << 20))).toEqual(new Set([1]));
  await berth("start idle");
  await expect.poll(() => site.sh("h1", "virsh domblklist idle"), soon).toContain(await volume("idle-"));
});

it("once the dead host is removed, its pool's volumes can be deleted", async () => {
  const kept = (await site.sh("h4", "ls /dev/drbd/by-res")).split("\n");
  const old = (await volumesOnH1()).filter((name) => !kept.includes(name));
  expect(old).toHaveLength(3);
  expect(await failing(`pool delete-volume main ${old[0]} --yes`)).toContain("h2");
  await berth("fleet remove h2 --yes --force --reason dead --operator ops");
  for (const name of old) await berth(`pool delete-volume main ${name} --yes`);
  await berth("pool remove main");
  expect(await volumesOnH1()).toEqual(kept);
  expect((await site.sh("h1", "lvs --noheadings vg0")).split("\n")).toHaveLength(2 * kept.length);
  await expect.poll(() => site.ask("status"), soon).not.toMatch(/h2|degraded/);
  await nextWrite(site.bed, "h1");
});

it("a clone warns that its disk would be local once the pool of its original is removed", async () => {
  const plan = () => berth("clone idle copy --dry-run");
  expect(await plan()).not.toContain("local disk");
  await berth("pool remove second");
  await expect.poll(plan, soon).toContain("copy gets a local disk, so it cannot fail over");
});
