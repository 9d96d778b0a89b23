/** Tests the state that migrates with a guest, and the preflight check. Run with `npm run moves`. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { openLibvirtMover } from "@berth/drivers/libvirt/migration/libvirt-mover";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import type { Fleet } from "../../../support/fleet/fleet.ts";
import type { FleetHost } from "../../../support/fleet/fleet-host.ts";
import { type GuestPromise, uuidOf } from "../../../support/fleet/fleet-policy.ts";
import { agentOf, berth, startMovingFleet } from "../../../support/fleet/moving-fleet.ts";
import { localFolder } from "../../../support/fleet/moving-guests.ts";
import { tinyGuestType } from "../../../support/tiny-guest.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

let fleet: Fleet;
let [h1, h2] = [] as unknown as [FleetHost, FleetHost];
const waitOptions = { timeout: 120_000, interval: 500 };

beforeAll(async () => {
  fleet = await startMovingFleet({
    hosts: 2,
    guests: [],
    later: ["thin", "tied", "wired", "own-cpu", "saved-shared", "saved-local", "drifted"],
  });
  [h1, h2] = [fleet.host("h1"), fleet.host("h2")];
});

afterAll(() => fleet?.stop());

/** Adds a guest to the policy, waits until it runs on h1, and then allows it on any host. */
async function addGuest(guest: GuestPromise): Promise<void> {
  const before = fleet.promises;
  fleet.setPolicy([...before, { ...guest, host: "h1" }]);
  await expect.poll(() => h1.libvirtd.virsh("domstate", guest.name), waitOptions).toBe("running");
  fleet.setPolicy([...before, guest]);
}

const planOf = (guest: string) => expect.poll(() => agentOf(h1).move("h1", "plan", { guest }), { interval: 500 });
const planWith = (how: string, reason: RegExp) => ({ how, reason: expect.stringMatching(reason) });

async function movesLive(guest: string): Promise<void> {
  await planOf(guest).toMatchObject({ how: "live", reason: null });
  expect(await berth(h1, `move ${guest}`)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("migrated live"),
  });
  await expect.poll(() => h2.libvirtd.virsh("domstate", guest)).toBe("running");
}

it("copies an overlay with the data of its backing file, keeps it sparse, and never overwrites an existing file", async () => {
  const [base, top] = [`${localFolder}/base.qcow2`, `${localFolder}/thin.qcow2`];
  const make = `qemu-img create -f qcow2 ${base} 1G; qemu-io -c 'write -P 7 0 2M' ${base}
    qemu-img create -f qcow2 -F qcow2 -b ${base} ${top}; qemu-io -c 'write -P 9 1M 1M' ${top}`;
  await h1.libvirtd.run("sh", "-ec", make);
  await addGuest({
    name: "thin",
    devices: `<disk type='file'><driver type='qcow2'/><source file='${top}'/><target dev='vda'/></disk>`,
  });
  writeFileSync(h2.disk(top), "another guest's");
  await planOf("thin").toMatchObject(planWith("stay", /on h2: .*thin.qcow2 is not the guest's disk/));
  expect(await berth(h1, "move thin")).toMatchObject({ code: 6 });
  rmSync(h2.disk(top));
  await movesLive("thin");
  await h2.libvirtd.run("qemu-io", "-Ur", "-c", "read -P 7 0 1M", "-c", "read -P 9 1M 1M", top);
  expect(Number.parseInt((await h2.libvirtd.run("du", "-m", top)).stdout, 10)).toBeLessThan(20);
});

it.each(["shared", "local"])(
  "backup checkpoints follow a guest with a %s disk to another host and back",
  async (kind) => {
    const name = `saved-${kind}`;
    const path = `${kind === "local" ? localFolder : fleet.storage}/${name}.qcow2`;
    await h1.libvirtd.run("qemu-img", "create", "-f", "qcow2", path, "8M");
    await addGuest({
      name,
      devices: `<disk type='file'><driver type='qcow2' cache='none'/><source file='${path}'/><target dev='vda'/></disk>`,
    });
    const checkpointsOn = async ({ libvirtd }: FleetHost) =>
      (await libvirtd.virsh("checkpoint-list", name, "--name", "--topological")).split("\n").filter(Boolean);
    const backsUpSince = async ({ libvirtd }: FleetHost, checkpoint: string) => {
      const disks = `<disks><disk name='vda' type='file'><target file='${path}.${checkpoint}'/></disk></disks>`;
      const request = `${fleet.storage}/backup.xml`;
      writeFileSync(request, `<domainbackup><incremental>${checkpoint}</incremental>${disks}</domainbackup>`);
      await libvirtd.virsh("backup-begin", name, request);
      await expect
        .poll(() => libvirtd.virsh("domjobinfo", name, "--completed"))
        .toMatch(/Completed\s+Operation: +Backup/);
    };
    // The names are not in alphabetical order, so the checkpoints must be restored in parent order.
    for (const checkpoint of ["wed", "thu", "fri"]) await h1.libvirtd.virsh("checkpoint-create-as", name, checkpoint);
    const stale = `${fleet.storage}/stale.xml`;
    writeFileSync(stale, await h1.libvirtd.virsh("checkpoint-dumpxml", name, "wed"));
    await movesLive(name);
    expect([await checkpointsOn(h1), await checkpointsOn(h2)]).toEqual([[], ["wed", "thu", "fri"]]);
    await backsUpSince(h2, "wed");

    await h2.libvirtd.virsh("checkpoint-delete", name, "wed");
    await h1.libvirtd.virsh("checkpoint-create", name, stale, "--redefine");
    await expect
      .poll(() => agentOf(h2).move("h2", "plan", { guest: name }), waitOptions)
      .toMatchObject({ how: "live" });
    expect(await berth(h2, `move ${name}`)).toMatchObject({ code: 0 });
    expect(await checkpointsOn(h1)).toEqual(["thu", "fri"]);
    await expect.poll(() => h1.libvirtd.virsh("domstate", name)).toBe("running");
    await backsUpSince(h1, "thu");
    for (const host of [h1, h2])
      expect((await agentOf(host).events()).items.map(({ code }) => code)).not.toContain("CHECKPOINTS_LOST");
  },
);

it("a checkpoint without a bitmap is reported, and does not prevent the migration", async () => {
  const [name, file] = ["saved-local", `${fleet.storage}/broken.xml`];
  const newest = await h1.libvirtd.virsh("checkpoint-dumpxml", name, "fri");
  await h1.libvirtd.virsh("checkpoint-delete", name, "fri");
  writeFileSync(file, newest);
  await h1.libvirtd.virsh("checkpoint-create", name, file, "--redefine");
  await movesLive(name);
  const lost = (await agentOf(h1).events()).items.filter(({ code }) => code === "CHECKPOINTS_LOST");
  expect(lost).toMatchObject([{ text: expect.stringContaining("1 of 2 backup checkpoints") }]);
});

it("a moved disk is reported on every host until the policy names it, and keeps its new path across a migration", async () => {
  const [old, copy] = [`${fleet.storage}/slow.qcow2`, `${fleet.storage}/fast.qcow2`];
  const on = (path: string) => ({
    name: "drifted",
    devices: `<disk type='file'><driver type='qcow2' cache='none'/><source file='${path}'/><target dev='vda'/></disk>`,
  });
  const status = (host: FleetHost) => expect.poll(async () => (await berth(host, "status")).stdout, waitOptions);
  await h1.libvirtd.run("qemu-img", "create", "-f", "qcow2", old, "8M");
  await addGuest(on(old));
  await h1.libvirtd.virsh("blockcopy", "drifted", "vda", copy, "--wait", "--pivot", "--transient-job");
  await agentOf(h1).reload();
  for (const host of [h1, h2]) await status(host).toContain(`drifted on h1: vda is on ${copy}`);
  await movesLive("drifted");
  await status(h1).toContain(`drifted on h2: vda is on ${copy}`);
  expect(await h2.libvirtd.virsh("domblklist", "drifted", "--inactive")).toContain(copy);
  fleet.setPolicy([...fleet.promises.filter(({ name }) => name !== "drifted"), on(copy)]);
  for (const host of [h1, h2]) await status(host).not.toContain("vda is on");
});

it("the plan names a device that prevents live migration", async () => {
  await addGuest({
    name: "tied",
    devices: "<shmem name='berth-move-test'><model type='ivshmem-plain'/><size unit='M'>1</size></shmem>",
  });
  rmSync("/dev/shm/berth-move-test", { force: true });
  await planOf("tied").toMatchObject(planWith("boot", /shmem/));
});

it("the plan names a network that the destination lacks, and the guest migrates once it exists", async () => {
  const addNetwork = ({ libvirtd }: FleetHost) =>
    libvirtd.run("sh", "-c", "echo '<network><name>shop</name></network>' > /run/n.xml; virsh net-create /run/n.xml");
  await addNetwork(h1);
  await addGuest({
    name: "wired",
    devices: "<interface type='network'><source network='shop'/><model type='virtio'/><rom enabled='no'/></interface>",
  });
  await planOf("wired").toMatchObject(planWith("stay", /on h2: network shop is not active/));
  await addNetwork(h2);
  await movesLive("wired");
});

it("a host-passthrough CPU migrates to an identical host, and an unsupported CPU feature is reported", async (context) => {
  if (tinyGuestType() !== "kvm") context.skip("there is no /dev/kvm, and an emulated CPU is the same on every host");
  await addGuest({ name: "own-cpu", edit: (xml) => xml.replace("<os>", "<cpu mode='host-passthrough'/><os>") });
  await movesLive("own-cpu");
  const mover = await openLibvirtMover(h2.libvirtd.qemuUri(), "own-cpu");
  const xml = (await mover.describe()).xml.replace("</cpu>", "<feature policy='require' name='avx512er'/></cpu>");
  expect(await mover.destinationObstacle(xml)).toMatchObject({ remedy: expect.stringContaining("CPU model") });
  await mover.close();
});

it("UEFI variables and TPM state migrate with the guest", async () => {
  const template = "/usr/share/OVMF/OVMF_VARS_4M.fd";
  const firmware = `<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader><nvram template='${template}'/></os><features><acpi/></features>`;
  const edit = (xml: string) =>
    xml
      .replace(/<loader.*<\/os>/, firmware)
      .replace("type='kvm'", "type='qemu'")
      .replace(">16<", ">128<")
      .replace(/<serial.*<\/serial>/, "<serial type='file'><source path='/run/console'/></serial>");
  await addGuest({ name: "efi", edit, devices: "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>" });
  await expect
    .poll(() => readFileSync(h1.libvirtd.outsidePath("/run/console"), "latin1"), waitOptions)
    .toContain("Shell>");
  await movesLive("efi");
  const variables = (host: FleetHost) => readFileSync(host.disk("/var/lib/libvirt/qemu/nvram/efi_VARS.fd"));
  expect(variables(h1).equals(readFileSync(template))).toBe(false);
  await expect.poll(() => variables(h2).equals(variables(h1))).toBe(true);
  // The certificate of the TPM's endorsement key was created on h1, so a newly created TPM would not have it.
  const tpm = (host: FleetHost) =>
    readFileSync(host.disk(`/var/lib/libvirt/swtpm/${uuidOf("efi")}/tpm2/tpm2-00.permall`));
  const at = tpm(h1).indexOf("swtpm-localca");
  expect(at).toBeGreaterThan(0);
  expect(tpm(h2).includes(tpm(h1).subarray(at, at + 400))).toBe(true);
});
