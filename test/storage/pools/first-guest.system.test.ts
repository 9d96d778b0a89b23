/** Follows docs/ceph.md, with the package and its units. The other pools' tests follow their own pages. */

import { shellWord } from "@berth/model";
import { afterAll, expect, it, vi } from "vitest";
import { shortenShutdowns } from "../../manual/shop.ts";
import { installBackupTool } from "../../support/backup-tool.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";
import { Replay } from "../../support/transcript/replay.ts";
import { startCeph } from "../ceph-cluster.ts";
import { createImage, documented, interruptedClone, preparation, smallGuest } from "./manual.ts";

vi.setConfig({ testTimeout: 600_000 });

const machines = new MachineRoom();
const on = (host: string, script: string) => machines.host(host).must(`cd; ${script}`);
const soon = (host: string, script: string) =>
  vi.waitFor(() => on(host, script), { timeout: 120_000, interval: 1_000 });
const runsOn = (host: string) => soon(host, `berth get guests web | grep -E '^web +${host} +running +\\S+ +${host}'`);
let conf = "";

afterAll(() => machines.close());

it.each(["drbd", "dir", "rbd"] as const)("the first guest on %s takes at most 16 steps, and the second one", (type) => {
  const { prepare, fleet, add, guests } = documented(type);
  expect([add.length, guests.length]).toEqual([1, 2]);
  const changes = fleet.filter(({ command }) => !/^berth (doctor|fleet members)/.test(command));
  expect(prepare.length + changes.length + 2).toBeLessThanOrEqual(16);
});

it("the documented steps give two guests that can fail over", async () => {
  await machines.open(["h1", "h2", "nas"]);
  const { share } = machines.host("nas");
  for (const host of ["h1", "h2", "nas"]) on(host, `mkdir -p ${share}; mount --bind /share ${share}; ${createImage}`);
  const run = async (...words: string[]) => ({ stdout: on("nas", words.map(shellWord).join(" ")) });
  const ceph = await startCeph({ address: "192.0.2.3", libvirtd: { run } }, `${share}/ceph`, []);
  conf = `${share}/ceph/ceph.conf`;
  await ceph.run(`ceph auth del client.libvirt; ceph osd pool create vms 1; ${preparation("rbd", "nas")}`);
  const { fleet, add, guests } = documented("rbd");
  const small = guests.map((step) => ({ ...step, command: `${step.command} ${smallGuest}` }));
  const installations = fleet.filter(({ command }) => command.startsWith("dpkg "));
  await new Replay("docs/tutorial.md", machines).play(installations);
  shortenShutdowns(machines);
  await new Replay("docs/tutorial.md", machines).play(fleet.slice(installations.length));
  await new Replay("docs/ceph.md", machines).play(add);
  await new Replay("docs/pools.md", machines).play(small);
  const protectedGuest = { state: "running", failover: { ready: [expect.any(String)] } };
  await expect
    .poll(() => JSON.parse(on("h1", "berth get guests -o json 2>/dev/null")).items, {
      timeout: 90_000,
      interval: 1_000,
    })
    .toMatchObject([protectedGuest, protectedGuest]);
});

it("an interrupted clone is completed or leaves no image", () => {
  on("h1", "berth get guests web | grep -Eq '^web +h1' || berth move web --to h1");
  const outcome = on("h1", interruptedClone(`rbd -c ${conf} ls vms`)).trim();
  expect(outcome).toBe(on("h1", "berth pool volumes main").includes("berth-cut") ? "done" : "undone");
});

it("an imported guest moves into the pool, reverts to a snapshot, and is restored from the recipe's backup", async () => {
  on("h1", "head -c 1M /dev/urandom | tee data > /srv/guests/old.img");
  machines.startGuest("h1", "old");
  await soon("h1", "berth import old --host h1 --push");
  on("h1", "berth set old --pool main");
  on("h1", `${installBackupTool} && berth snapshot create old one && mkdir backup && backup-guests backup`);
  expect(on("h1", "berth stop old 2>&1")).toContain("by force, without a clean shutdown: old.");
  const image = `rbd:vms/$(rbd -c ${conf} ls vms | grep old-vda):mon_host=192.0.2.3:id=libvirt:keyfile=/media/stick/libvirt.key`;
  for (const restore of [
    "berth snapshot revert old one --yes",
    `qemu-img convert -n -O raw backup/old/current/vda.qcow2 ${image}`,
  ]) {
    on("h1", `qemu-io -f raw -c 'write 0 1M' ${image} && ${restore}`);
    expect(on("h1", `qemu-img compare data ${image}`)).toContain("identical");
  }
});

it("the commands, a live migration and a power cut lose no write", async () => {
  const disk = "/machine/peripheral/virtio-disk0/virtio-backend";
  const write = (host: string, range: string) => {
    for (const line of [`write -P ${range}`, "flush"])
      on(host, `virsh qemu-monitor-command web --hmp 'qemu-io -d ${disk} "${line}"'`);
  };
  await runsOn("h1");
  write("h1", "2 2M 1M");
  for (const line of [
    "set web --disk 8M",
    "attach web --disk 4M",
    "snapshot create web one",
    "snapshot delete web one",
    "clone web copy --down",
    "delete copy --disks --yes",
    "move web --to h2",
  ])
    on("h1", `berth ${line}`);
  await runsOn("h2");
  write("h2", "3 6M 1M");
  await machines.powerCut("h2");
  await runsOn("h1");
  write("h1", "4 7M 1M");
  const reads = ["1 1M", "2 2M", "3 6M", "4 7M"].map((range) => `-c 'read -P ${range} 1M'`).join(" ");
  const image = `rbd:vms/$(rbd -c ${conf} ls vms | grep web-vda):conf=${conf}`;
  expect(on("h1", `qemu-io -r -f raw ${reads} ${image}`)).not.toContain("failed");
});
