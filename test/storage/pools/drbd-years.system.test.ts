/**
 * What happens to two mirrored servers over the years. Each test continues with the fleet that the last one has left.
 * @module-tag exclusive
 */
import { beforeAll, expect, it } from "vitest";
import { checkData, nextWrite } from "../scenarios/scenarios.ts";
import { linear, linkedHosts, soon, useMirroredSite } from "./drbd-site.ts";

const site = useMirroredSite({ sdb: linear(1, 40), sdc: linear(41, 40), sdd: linear(81, 40) });
const { berth, failing, volume, stateOf, breakDisk, detach } = site;

beforeAll(async () => {
  await site.onBoth("vgcreate vg1 /dev/mapper/sdc");
  await berth(`pool add main drbd:vg0 ${linkedHosts}`);
  await berth(`pool add slow drbd:vg1 ${linkedHosts} --rate 1M`);
  await berth("set db --pool main");
});

it("zeroing keeps to the pool's rate, shows the remaining time, and can be canceled", async () => {
  const command = failing("attach db --disk 32M --pool slow");
  const job = () => berth("get jobs | grep 'attach db'").catch(() => "");
  await expect.poll(job, soon).toMatch(/create-disk \d+%, \d+s left/);
  await berth(`cancel ${(await job()).split(" ")[0]}`);
  expect(await command).toContain("canceled");
  expect(await site.sh("h2", "lvs --noheadings vg1")).toBe("");
});

it("a growth that waits for a resync can be canceled", async () => {
  const name = await volume("db-hda");
  await site.sh("h2", `drbdadm pause-sync ${name}; drbdadm invalidate ${name}`);
  expect(await failing("set db --disk 12M --timeout 1s")).toMatch(/waits: .*not in sync/);
  await berth(`cancel ${(await berth("get jobs | grep waiting")).split(" ")[0]}`);
  expect(await berth("get jobs")).not.toContain("waiting");
  await site.sh("h2", `drbdadm resume-sync ${name}`);
  await expect.poll(() => stateOf("h1", name), soon).toContain("UpToDate/UpToDate");
  expect(await site.sh("h2", `blockdev --getsize64 /dev/vg0/${name}`)).toBe(String(8 << 20));
});

it("a detached disk is demoted and reconnected, but an operator may promote it", async () => {
  await berth("attach db --disk 4M");
  const name = await volume("db-vda");
  await detach();
  await site.sh("h1", `drbdadm primary ${name}`);
  expect(await berth("pool repair main")).toContain("lacks no replica");
  expect(await stateOf("h1", name)).toContain("Primary/Secondary");
  await site.sh("h1", `drbdadm secondary ${name}; drbdadm disconnect ${name}`);
  await expect.poll(() => stateOf("h1", name), soon).toContain("UpToDate/UpToDate");
});

it("a rollback gives the detached disk back to the running guest", async () => {
  await berth("policy rollback --yes --wait");
  await expect.poll(() => site.sh("h1", "virsh domblklist db"), soon).toContain(await volume("db-vda"));
  await detach();
});

it("`pool verify` finds a block that differs, and leaves it", async () => {
  const name = await volume("db-vda");
  expect(await berth("pool verify main")).toContain("are equal");
  await site.sh("h2", `dd if=/dev/urandom of=/dev/vg0/${name} bs=4k seek=512 count=1 oflag=direct`);
  for (const _ of ["first", "again"])
    expect(await failing("pool verify main")).toContain(`${name} differ in the mebibytes 2.`);
});

it("a dead disk is noticed without any write, and one command repairs the pool on a new one", async () => {
  await berth("stop db --yes");
  const names = [await volume("db-hda"), await volume("db-vda")];
  await breakDisk("h2", "sdb");
  for (const name of names) await expect.poll(() => berth("status || true"), soon).toContain(`${name} is degraded`);
  await expect.poll(() => site.sh("h2", "ls /dev"), soon).not.toMatch(/^vg0$/m);
  expect(await failing("pool repair main")).toContain("needs its volume group first");
  await site.sh("h2", "vgcreate vg0 /dev/mapper/sdd");
  await berth("pool repair main");
  for (const name of names) await expect.poll(() => stateOf("h1", name), soon).toContain("UpToDate/UpToDate");
  expect(await berth("pool verify main")).toContain("are equal");
  expect(await site.sh("h2", "lvs -o lv_tags vg0")).toContain("berth-mark-1=");
});

it("a guest that is off moves to another pool from its only replica", async () => {
  await breakDisk("h2", "sdd");
  const name = await volume("db-hda");
  await expect.poll(() => stateOf("h1", name), soon).toContain("UpToDate/Diskless");
  expect(await berth("set db --pool slow")).toMatch(/Zeroing on h1: \d+%, about \d+s left/);
  await berth("start db");
  const { host } = await nextWrite(site.bed);
  expect(await site.sh(host, "virsh domblklist db")).not.toContain(name);
  await checkData(site.bed, host);
});

it("after a power failure, the guest starts on the one host that returns, although its link has no address", async () => {
  await Promise.all([site.bed.powerCut("h1"), site.bed.powerCut("h2")]);
  site.hasLink = false;
  await site.bed.powerOn("h1");
  await checkData(site.bed, (await nextWrite(site.bed)).host);
});
