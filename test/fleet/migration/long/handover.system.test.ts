import { mkdirSync, writeFileSync } from "node:fs";
import { watch } from "node:fs/promises";
import { expect, it } from "vitest";
import { makeDisk, readDisk } from "../../../support/fleet/disk-record.ts";
import { Fleet } from "../../../support/fleet/fleet.ts";
import { berth, route } from "../../../support/fleet/moving-fleet.ts";
import { localFolder } from "../../../support/fleet/moving-guests.ts";

const [base, top] = [`${localFolder}/base.img`, `${localFolder}/top.qcow2`];
const overlay = `<disk type='file' device='disk'><driver name='qemu' type='qcow2'/><source file='${top}'/><backingStore type='file'><format type='raw'/><source file='${base}'/></backingStore><target dev='hdb' bus='ide'/></disk>`;
const asVolume = (xml: string) =>
  xml
    .replace("<disk type='file'", "<disk type='volume'")
    .replace(/<source file='[^']*local.img'/, "<source pool='tank' volume='local.img'");

it("restarts a guest from the copies of a pool volume and an overlay if the destination fails at the handover", {
  timeout: 300_000,
}, async () => {
  await using fleet = await Fleet.start({
    profile: "lan",
    guests: [{ name: "local", host: "web", disk: "locked", devices: overlay, edit: asVolume }],
    berth: false,
  });
  const first = fleet.host("h1");
  for (const host of fleet.hosts) mkdirSync(host.disk(localFolder), { recursive: true });
  makeDisk(first.disk(`${localFolder}/local.img`));
  writeFileSync(first.disk(base), Buffer.alloc(1 << 20, 7));
  await first.libvirtd.run("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", base, top);
  for (const { libvirtd } of fleet.hosts)
    await libvirtd.virsh(`pool-define-as tank dir --target ${localFolder}; pool-start tank; pool-autostart tank`);
  first.setClass("web", true);
  await fleet.startBerth();
  await fleet.calm(["local"]);
  for (const host of fleet.hosts) host.setClass("web", true);
  fleet.reload();
  const [from, to] = await route(fleet, "local");

  expect(await berth(from, `move local --to ${to.name} --bandwidth 8 --no-wait`)).toMatchObject({ code: 0 });
  for await (const { filename } of watch(from.disk(localFolder))) if (filename?.includes(".stale-")) break;
  to.daemon("agent").signal("SIGKILL");
  await to.powerCut();
  await to.boot();

  await fleet.settled(["local"], { on: [to.name], withinMs: 90_000 });
  expect(readDisk(to.disk(`${localFolder}/local.img`))).toMatchObject({ faults: [], boots: { length: 2 } });
  expect(await to.libvirtd.virsh("dumpxml", "local")).not.toContain(base);
  await to.libvirtd.run("qemu-io", "-rU", "-c", "read -P 7 0 1M", top);
});
