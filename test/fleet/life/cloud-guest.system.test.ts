/** Takes a real cloud-init guest through every command. The tests depend on their order. */

import { copyFileSync, existsSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { installBackupTool } from "../../support/backup-tool.ts";
import { cloudImage } from "../../support/linux-guest/cloud-image.ts";
import { patience, Site } from "./site.ts";

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const site = new Site();

const inGuest = (guest: string, command: string) => site.inGuest(guest, command);
const details = (guest: string) => JSON.parse(site.berth(`describe ${guest} -o json`)).items[0].details;
const hasImage = (name: string) => existsSync(site.file(`guests/${name}`));
const backUp = () => site.hosts.map((host) => site.on(host, "backup-guests /srv/backup 0"));

beforeAll(async () => {
  await site.open();
  copyFileSync(cloudImage(), site.file("guests/debian.qcow2"));
  writeFileSync(site.file("user-data"), "#cloud-boothook\n#!/bin/sh\necho $(echo grüß dich) > /etc/greeting\n");
  site.on("h3", "ssh-keygen -q -t ed25519 -N '' -f /share/key && echo 'open $esame' > /share/password");
  site.on("h3", "xorriso -as mkisofs -quiet -o /srv/guests/tools.iso /share/site.cf");
});

afterAll(() => site.machines.close());

it("creates a guest on a bridge, with its own user data", async () => {
  const login = "--user root --ssh-key /share/key.pub --password-file /share/password --user-data /share/user-data";
  const create = `new web2 --image /srv/guests/debian.qcow2 ${login} --memory 384M --cpus 1 --disk 2G --host 'h1|h2' --push`;
  site.refuses(`${create} --bridge br9`, "the bridge br9 was not found on any host");
  site.berth(`${create} --bridge lab0`);
  expect(await inGuest("web2", "cat /etc/greeting")).toBe("grüß dich");
});

it("allows a login at the console with the password", async ({ onTestFinished }) => {
  const terminal = site.machines.host("h3").start("exec berth console web2 --linger 0s", "pipe");
  onTestFinished(() => void terminal.stdin?.end());
  let screen = "";
  terminal.stdout?.on("data", (data) => (screen += data));
  for (const [keys, prompt] of [
    ["", "login:"],
    ["root", "Password:"],
    ["open $esame", "root@web2"],
  ]) {
    terminal.stdin?.write(`${keys}\r`);
    await expect.poll(() => screen, patience).toContain(prompt);
  }
});

it("adds memory, CPUs and disk space that the guest can use at once", async () => {
  const log = site.berth("policy log");
  expect(site.berth("set web2 --cpus 9 --disk 3G --dry-run")).toMatch(/2GiB to 3GiB[\s\S]*at the next start, because/);
  expect([site.berth("policy log"), details("web2").disks[0].size_bytes]).toEqual([log, 2 * 2 ** 30]);
  expect(site.berth("set web2 --memory 512M --cpus 2 --disk 3G")).not.toMatch(/next start|warning/);
  const facts = "[ $(nproc) = 2 ] && lsmem -b --summary | grep online && blockdev --getsize64 /dev/vda";
  await expect.poll(() => inGuest("web2", facts), patience).toMatch(new RegExp(`${2 ** 29}\\s+${3 * 2 ** 30}`));
  site.refuses("set web2 --disk 2G", "no disk shrinks");
  site.refuses("set web2 --memory 60T", "of memory free");
});

it("attaches a disk, an interface and an ISO image", async () => {
  site.berth("attach web2 --disk 100M");
  site.berth("attach web2 --network lab");
  expect(site.berth("attach web2 --cdrom /srv/guests/tools.iso")).toContain("at the next start");
  await inGuest("web2", 'lsblk -dno SIZE | grep -x " *100M" && [ $(ls /sys/class/net | wc -l) = 3 ]');
  site.refuses("attach web2 --disk /srv/guests/debian.qcow2", "would corrupt");
  expect(site.berth("describe web2")).toMatch(
    /Uptime:.*\nCPUs: +2, \d+% busy\nMemory: +512MiB[\s\S]*web2-vdb.qcow2, 100MiB[\s\S]*GUEST_CHANGED/,
  );
  expect(site.berth("get guests --details")).toMatch(/web2 .* 3GiB,100MiB +lab0,lab/);
  expect(site.berth("explain web2")).toContain("at the next start: /srv/guests/tools.iso");
});

it("lets another tool continue its chain of backups after a move", async () => {
  for (const host of site.hosts) site.on(host, `${installBackupTool} && ln -s /share/stick /srv/backup`);
  backUp();
  await inGuest("web2", "echo first > note && sync");
  const next = (await site.ownerOf("web2")) === "h1" ? "h2" : "h1";
  site.berth(`move web2 --to ${next}`);
  backUp();
  expect(site.on("h3", "ls /srv/backup/web2/current/")).toMatch(/vda.full.data[\s\S]*vda.inc.virtnbdbackup.1.data/);
});

it("keeps all of that, and a snapshot, through a failover", async () => {
  site.berth("snapshot create web2 before");
  await inGuest("web2", "echo second > note && sync");
  const lost = await site.ownerOf("web2");
  await site.machines.powerCut(lost);
  await site.ownerOf("web2", lost === "h1" ? "h2" : "h1");
  site.refuses("delete web2 --disks --yes", `a guest on ${lost} might use`);
  await site.machines.powerOn(lost);
  expect(await inGuest("web2", "cat note; nproc")).toBe("second\n2");
  const { disks, nics, memory_bytes } = details("web2");
  expect([disks.length, nics.length, memory_bytes]).toEqual([3, 2, 2 ** 29]);
  expect(site.berth("snapshot list web2")).toMatch(/before .* disks, memory +internal/);
  backUp();
});

it("reverts to the snapshot only when that is confirmed", async () => {
  site.refuses("snapshot revert web2 before", "--yes");
  expect(site.berth("snapshot revert web2 before --yes")).toMatch(/hot-plugged CPUs.*checkpoints are deleted/s);
  expect(await inGuest("web2", "cat note")).toBe("first");
  site.berth("snapshot delete web2 before");
  expect(site.berth("snapshot list web2")).not.toContain("before");
});

it("detaches the devices, and keeps the image", () => {
  for (const device of ["--disk vdb", "--network lab", "--cdrom"])
    expect(site.berth(`detach web2 ${device}`)).not.toContain("warning");
  const { disks, nics } = details("web2");
  expect([disks.flatMap(({ source }: { source?: string }) => source ?? []), nics.length]).toEqual([
    ["/srv/guests/web2.qcow2"],
    1,
  ]);
  expect(hasImage("web2-vdb.qcow2")).toBe(true);
});

it("clones the running guest as a new instance", async () => {
  expect(site.berth("clone web2 web3")).toMatch(/Copying on h\d: \d+%/);
  const identity =
    "hostname; cat /sys/class/dmi/id/product_uuid /sys/class/net/e*/address /etc/ssh/*25519_key.pub note";
  const [original, clone] = [await inGuest("web2", identity), await inGuest("web3", identity)];
  expect(clone.split("\n").filter((line) => original.includes(line))).toEqual(["first"]);
  site.berth("set web3 --cpus 3 --memory 640M");
  await inGuest("web3", "[ $(nproc) = 3 ]");
  site.berth("delete web3 --disks --yes");
  expect(hasImage("web3.qcow2")).toBe(false);
});

it("imports the guest again after it has left the policy, and still resizes it", async () => {
  const host = await site.ownerOf("web2");
  const id = site.on(host, "virsh domid web2");
  site.berth("policy push /share/site.cf --force --wait");
  site.berth("import web2 --host 'h1|h2' --push");
  site.berth("set web2 --cpus 3");
  await inGuest("web2", "[ $(nproc) = 3 ]");
  expect(site.on(host, "virsh domid web2")).toBe(id);
});

it("restores the backup that was made after the failover", async () => {
  const home = await site.ownerOf("web2");
  site.berth("stop web2");
  site.on(
    home,
    "virtnbdrestore -i /srv/backup/web2/current/ -d vda -o /srv/guests/restored && mv --backup=numbered /srv/guests/restored/web2.qcow2 /srv/guests/",
  );
  site.berth("start web2");
  expect(await inGuest("web2", "cat note")).toBe("second");
  backUp();
  backUp();
  expect(site.on("h3", "ls /srv/backup/web2/current/")).toContain("vda.inc.");
});

it("deletes the guest with its disk, and leaves the policy as it was", () => {
  site.refuses("delete web2 --disks", "--yes");
  site.berth("delete web2 --disks --yes");
  expect([hasImage("web2.qcow2"), hasImage("debian.qcow2")]).toEqual([false, true]);
  site.on("h3", "berth policy pull /root/now && diff /root/now/site.cf /share/site.cf");
  expect(site.berth("audit")).toMatch(/ask h\d to delete disks \/srv\/guests\/web2.qcow2/);
});
