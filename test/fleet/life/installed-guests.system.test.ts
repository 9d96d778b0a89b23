/** Installs, imports and changes guests that have no cloud-init. The tests depend on their order. */
import { existsSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { Site } from "./site.ts";

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const site = new Site();

const small = "--memory 128M --cpus 1 --disk 10M --network lab --host 'h1|h2' --push";
const answers = (guest: string) => site.succeeds("h3", `printf HAL | berth console ${guest} | grep IBM`);
const hasImage = (name: string) => existsSync(site.file(`guests/${name}`));
const topImage = (host: string, guest: string) =>
  site.on(host, `virsh domblklist ${guest} | awk '$1 == "vda" { printf $2 }'`);

beforeAll(() => site.open(1));

afterAll(() => site.machines.close());

it("installs a guest by PXE", async () => {
  site.berth(`new net1 --pxe ${small}`);
  await answers("net1");
});

it("installs a guest from an ISO image, which it no longer needs once that is ejected", async () => {
  site.on(
    "h3",
    "cd /srv/guests && xorriso -as mkisofs -quiet -b installer -no-emul-boot -o installer.iso boot && rm boot/installer",
  );
  site.berth(`new cd1 --iso /srv/guests/installer.iso ${small}`);
  await answers("cd1");
  expect(site.berth("detach cd1 --cdrom")).not.toContain("warning");
  site.on("h3", "rm /srv/guests/installer.iso && berth release cd1 --wait");
  await answers("cd1");
});

it("changes, snapshots and clones a guest that is stopped", async () => {
  site.berth("stop net1");
  expect(site.berth("set net1 --memory 256M --disk 20M")).toContain("at the next start, because net1 is off");
  site.berth("snapshot create net1 cold");
  site.berth("clone net1 net2");
  await answers("net2");
  for (const target of ["vdb", "vdc"]) expect(site.berth("attach net1 --disk 1M")).toContain(`as its disk ${target}`);
  site.berth("start net1");
  expect(site.berth("get guests net1 --details")).toMatch(/256MiB .* 20MiB,1MiB,1MiB/);
  site.berth("snapshot revert net1 --yes");
  await answers("net1");
});

it("resumes a snapshot with memory although the disk has a backup's bitmap", async () => {
  const host = await site.ownerOf("net2");
  site.berth("snapshot create net2 warm");
  site.on(host, "virsh checkpoint-create-as net2 one && virsh checkpoint-delete net2 one --metadata");
  expect(site.berth("snapshot revert net2 warm --yes")).not.toContain("shut down");
  await answers("net2");
});

it("imports a guest of another host without a restart, and changes it", async () => {
  site.machines.startGuest("h2", "old1");
  const id = site.on("h2", "virsh domid old1");
  site.berth("import old1 --host 'h1|h2' --push");
  await site.succeeds("h3", "berth get claims old1 | grep h2");
  site.refuses("import old1 --push", "already promised");
  expect(site.berth("set old1 --memory 128M --cpus 2 --disk 4M")).toContain("at the next start");
  site.berth("attach old1 --disk 2M");
  expect(site.on("h2", "virsh domid old1")).toBe(id);
  site.berth("release old1 --wait");
  await site.ownerOf("old1", "h1");
  expect(site.berth("get guests old1 --details")).toMatch(/ 2 .* 128MiB .* 4MiB,2MiB/);
});

it("takes external snapshots of a raw disk, and reverts only to the newest", async () => {
  const host = await site.ownerOf("old1");
  const io = (command: string) => site.on(host, `qemu-io ${command} ${topImage(host, "old1")}`);
  for (const name of ["one", "two"]) site.berth(`snapshot create old1 ${name}`);
  site.berth("stop old1");
  io("-c 'write -P 7 1M 4k'");
  site.berth("start old1");
  site.refuses("snapshot revert old1 one --yes", "delete the later snapshots first");
  site.berth("snapshot delete old1 two");
  io("-rU -c 'read -P 7 1M 4k'");
  site.berth("snapshot revert old1 one --yes");
  io("-rU -c 'read -P 0 1M 4k'");
});

it("deletes no image below a guest that another host has merely defined", () => {
  site.machines.startGuest("h3", "linked");
  site.on("h3", "virsh destroy linked && qemu-img create -f qcow2 -F raw -b old1.img /srv/guests/linked.img");
  site.refuses("snapshot delete old1 one", "linked uses");
  expect(site.berth("delete old1 --disks --yes")).toContain("/srv/guests/old1.img is kept, because linked uses it");
  expect(site.on("h3", "cd /srv/guests && ls old1*")).toBe("old1.img\n");
});

it("keeps the disks unless asked, deletes them later, and frees the name", async () => {
  site.berth("delete cd1");
  expect(hasImage("cd1.qcow2")).toBe(true);
  site.berth("delete cd1 --disks --yes");
  expect(hasImage("cd1.qcow2")).toBe(false);
  site.berth("clone net2 cd1");
  await answers("cd1");
});

it("gives the clone of a UEFI guest a copy of its variables", async () => {
  const disk =
    "<disk type='file'><driver type='qcow2'/><source file='/srv/guests/efi1.qcow2'/><target dev='vda'/></disk>";
  const os = "<os firmware='efi'><type machine='q35'>hvm</type></os><features><acpi/></features>";
  writeFileSync(
    site.file("efi1.xml"),
    `<domain type='qemu'><name>efi1</name><memory>131072</memory>${os}<devices>${disk}</devices></domain>`,
  );
  const variables = "/var/lib/libvirt/qemu/nvram/efi1_VARS.fd";
  site.on(
    "h1",
    `qemu-img create -f qcow2 /srv/guests/efi1.qcow2 1M && virsh define /share/efi1.xml && virsh start --paused efi1 &&
    virsh destroy efi1 && printf marker | dd of=${variables} bs=1 seek=40000 conv=notrunc`,
  );
  site.berth("import efi1 --push");
  site.berth("clone efi1 efi2 --down");
  site.on("h1", `cmp ${variables} /srv/guests/efi2_VARS.fd`);
  site.berth("clone efi1 efi3 --host h2");
  expect(site.on(await site.ownerOf("efi3"), "virsh dumpxml efi3")).toContain(">/srv/guests/efi3_VARS.fd</nvram>");
  expect(site.berth("snapshot create efi3")).toContain("without memory or firmware state");
  site.berth("snapshot revert efi3 --yes");
  site.berth("delete efi3 --disks --yes");
  expect(site.on("h3", "ls /srv/guests")).not.toContain("efi3");
});

it("carries the UEFI variables of a stopped guest whose definition does not name their file", async () => {
  const variables = "/var/lib/libvirt/qemu/nvram/efi4_VARS.fd";
  site.on(
    "h1",
    `qemu-img create -f qcow2 /srv/guests/efi4.qcow2 1M && sed s/efi1/efi4/g /share/efi1.xml > /root/efi4.xml &&
    virsh define /root/efi4.xml && virsh start efi4`,
  );
  site.berth("import efi4 --host 'h1|h2' --push");
  await site.succeeds("h3", "berth get claims efi4 | grep h1");
  site.berth("stop efi4");
  // The firmware leaves this part of the file alone.
  site.on("h1", `printf marker | dd of=${variables} bs=1 seek=$((0x40100)) conv=notrunc && berth cordon --anyway`);
  site.berth("start efi4");
  site.on(await site.ownerOf("efi4", "h2"), `grep -c marker ${variables} && berth stop efi4`);
});

it("shows a warning in the journal at its priority", async () => {
  site.on("h1", "systemctl kill -s KILL berth-agent");
  expect(
    await site.succeeds("h1", "journalctl -p warning -u berth-agent | grep -e UNCLEAN_STOP -e LIFE_BEGINS"),
  ).not.toContain("LIFE_BEGINS");
});
