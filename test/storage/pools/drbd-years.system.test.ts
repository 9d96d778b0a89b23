/**
 * What happens to two mirrored servers over the years. Each test continues with the fleet that the last one has left.
 * @module-tag exclusive
 */
import { profiles } from "@berth/claims";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { enableLvm } from "../lab/iscsi.ts";
import type { Machine } from "../lab/machine.ts";
import { readSectors, startLabTestbed } from "../scenarios/lab-testbed.ts";
import { checkData, diagnose, nextWrite } from "../scenarios/scenarios.ts";
import type { Testbed } from "../scenarios/testbed.ts";
import type { Host } from "../scenarios/writing-guest.ts";
import { localDisk } from "./local-disk.ts";

vi.setConfig({ testTimeout: 600_000, hookTimeout: 600_000 });

const soon = { timeout: 120_000, interval: 1_000 };
const sectors = 40 * 2048;
/** Each disk is a mapping of 40 MiB, which can be made to fail. */
const disks = ["sdb", "sdc", "sdd"];
let bed: Testbed;
let hasLink = true;

const berth = (line: string) => bed.sh("h1", `berth ${line} 2>&1`);
const failing = (line: string) => bed.sh("h1", `if berth ${line} 2>&1; then exit 1; fi`);
const volume = (part: string) => bed.sh("h1", `ls -t /etc/drbd.d | sed -n 's/\\.res$//p' | grep -m 1 -- ${part}`);
const stateOf = (host: Host, name: string) => bed.sh(host, `echo $(drbdadm role ${name}) $(drbdadm dstate ${name})`);
const breakDisk = (host: Host, disk: string) =>
  bed.sh(host, `dmsetup reload ${disk} --table '0 ${sectors} error'; dmsetup resume ${disk}`);

async function detach(): Promise<void> {
  await berth("detach db --disk vda --timeout 3s || true");
  // The guest has no driver that would release the disk, which a reset does in its place.
  await bed.sh("h1", "virsh reset db");
  const name = await volume("db-vda");
  await expect.poll(() => stateOf("h1", name), soon).toContain("Secondary/Secondary");
}

async function attach(host: Machine): Promise<void> {
  await enableLvm(host);
  const create = (disk: string, index: number) =>
    `dmsetup create ${disk} --table '0 ${sectors} linear /dev/ubda ${2048 + index * sectors}'`;
  await host.run(
    [...disks.map(create), hasLink ? `ip address add 10.79.0.${host.name[1]}/24 dev eth0` : ""].join("\n"),
  );
}

beforeAll(async () => {
  bed = await startLabTestbed(
    async (_lab, hosts, { directory }) => {
      const prepare = `vgcreate vg0 /dev/mapper/sdb; vgcreate vg1 /dev/mapper/sdc
        mkdir -p /var/lib/drbd /usr/lib/berth; ln -sfn ${directory} /usr/lib/berth/current; sync`;
      await Promise.all(hosts.map((host) => attach(host).then(() => host.run(prepare))));
      return {
        disk: await localDisk(hosts[0]),
        attach,
        cutPath: async () => {},
        read: (owner) => readSectors(owner, "$(virsh domblklist db | awk '/hda/ { print $2 }')", "iflag=direct"),
      };
    },
    { profile: profiles.standard },
  );
  await nextWrite(bed);
  await berth("policy push /etc/berth/policy --yes --wait");
  await berth("pool add main drbd:vg0 --hosts h1=10.79.0.1,h2=10.79.0.2");
  await berth("pool add slow drbd:vg1 --hosts h1=10.79.0.1,h2=10.79.0.2 --rate 1M");
  await berth("set db --pool main");
});
beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await diagnose(bed)), 300_000));
afterAll(() => bed?.[Symbol.asyncDispose]());

it("zeroing keeps to the pool's rate, shows the remaining time, and can be canceled", async () => {
  const command = failing("attach db --disk 32M --pool slow");
  const job = () => berth("get jobs | grep 'attach db'").catch(() => "");
  await expect.poll(job, soon).toMatch(/create-disk \d+%, \d+s left/);
  await berth(`cancel ${(await job()).split(" ")[0]}`);
  expect(await command).toContain("canceled");
  expect(await bed.sh("h2", "lvs --noheadings vg1")).toBe("");
});

it("a growth that waits for a resync can be canceled", async () => {
  const name = await volume("db-hda");
  await bed.sh("h2", `drbdadm pause-sync ${name}; drbdadm invalidate ${name}`);
  expect(await failing("set db --disk 12M --timeout 1s")).toMatch(/waits: .*not in sync/);
  await berth(`cancel ${(await berth("get jobs | grep waiting")).split(" ")[0]}`);
  expect(await berth("get jobs")).not.toContain("waiting");
  await bed.sh("h2", `drbdadm resume-sync ${name}`);
  await expect.poll(() => stateOf("h1", name), soon).toContain("UpToDate/UpToDate");
  expect(await bed.sh("h2", `blockdev --getsize64 /dev/vg0/${name}`)).toBe(String(8 << 20));
});

it("a detached disk is demoted and reconnected, but an operator may promote it", async () => {
  await berth("attach db --disk 4M");
  const name = await volume("db-vda");
  await detach();
  await bed.sh("h1", `drbdadm primary ${name}`);
  expect(await berth("pool repair main")).toContain("lacks no replica");
  expect(await stateOf("h1", name)).toContain("Primary/Secondary");
  await bed.sh("h1", `drbdadm secondary ${name}; drbdadm disconnect ${name}`);
  await expect.poll(() => stateOf("h1", name), soon).toContain("UpToDate/UpToDate");
});

it("a rollback gives the detached disk back to the running guest", async () => {
  await berth("policy rollback --yes --wait");
  await expect.poll(() => bed.sh("h1", "virsh domblklist db"), soon).toContain(await volume("db-vda"));
  await detach();
});

it("`pool verify` finds a block that differs, and leaves it", async () => {
  const name = await volume("db-vda");
  expect(await berth("pool verify main")).toContain("are equal");
  await bed.sh("h2", `dd if=/dev/urandom of=/dev/vg0/${name} bs=4k seek=512 count=1 oflag=direct`);
  for (const _ of ["first", "again"])
    expect(await failing("pool verify main")).toContain(`${name} differ in the mebibytes 2.`);
});

it("a dead disk is noticed without any write, and one command repairs the pool on a new one", async () => {
  await berth("stop db --yes");
  const names = [await volume("db-hda"), await volume("db-vda")];
  await breakDisk("h2", "sdb");
  for (const name of names) await expect.poll(() => berth("status || true"), soon).toContain(`${name} is degraded`);
  await expect.poll(() => bed.sh("h2", "ls /dev"), soon).not.toMatch(/^vg0$/m);
  expect(await failing("pool repair main")).toContain("needs its volume group first");
  await bed.sh("h2", "vgcreate vg0 /dev/mapper/sdd");
  await berth("pool repair main");
  for (const name of names) await expect.poll(() => stateOf("h1", name), soon).toContain("UpToDate/UpToDate");
  expect(await berth("pool verify main")).toContain("are equal");
  expect(await bed.sh("h2", "lvs -o lv_tags vg0")).toContain("berth-mark-1=");
});

it("a guest that is off moves to another pool from its only replica", async () => {
  await breakDisk("h2", "sdd");
  const name = await volume("db-hda");
  await expect.poll(() => stateOf("h1", name), soon).toContain("UpToDate/Diskless");
  expect(await berth("set db --pool slow")).toMatch(/Zeroing on h1: \d+%, about \d+s left/);
  await berth("start db");
  const { host } = await nextWrite(bed);
  expect(await bed.sh(host, "virsh domblklist db")).not.toContain(name);
  await checkData(bed, host);
});

it("after a power failure, the guest starts on the one host that returns, although its link has no address", async () => {
  await Promise.all([bed.powerCut("h1"), bed.powerCut("h2")]);
  hasLink = false;
  await bed.powerOn("h1");
  await checkData(bed, (await nextWrite(bed)).host);
});
