/** An operator copies the disks of stopped guests back, and the guests are started before the copies are complete. */
import { readFileSync, statSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { decodeRecord } from "../../../packages/agent/src/storage/records/record-encoding.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import type { FleetHost } from "../../support/fleet/fleet-host.ts";
import { berth } from "../../support/fleet/moving-fleet.ts";

const patiently = { timeout: 90_000, interval: 300 };
const mebibyte = 2 ** 20;
const formats = { plain: "raw", packed: "qcow2", stacked: "qcow2" } as const;
type Guest = keyof typeof formats;
const guests = Object.keys(formats) as Guest[];

let fleet: Fleet;

const sh = (script: string) => fleet.host("h3").libvirtd.run("sh", "-ec", `cd ${fleet.storage}; ${script}`);
const output = async (host: FleetHost, line: string) => {
  const { stdout, stderr } = await berth(host, line);
  return (stdout + stderr).replace(/\s+/g, " ");
};
const runningOn = async (hosts: readonly FleetHost[]) => {
  const lists = await Promise.all(hosts.map(({ libvirtd }) => libvirtd.virsh("list", "--name", "--state-running")));
  return guests.filter((guest) => lists.some((list) => list.split("\n").includes(guest)));
};
const sizeOn = (host: FleetHost, guest: Guest) => {
  const line = readFileSync(`${host.stateDir}/definitions/${guest}.definition`, "utf8");
  return decodeRecord(JSON.parse(line.slice(line.indexOf("{")))).extension?.sizes?.[`${fleet.storage}/${guest}.disk`];
};

async function stop(guest: Guest): Promise<void> {
  const owner = await fleet.ownerOf(guest);
  expect(await berth(owner, `stop ${guest} --yes`)).toMatchObject({ code: 0 });
  await expect.poll(() => sizeOn(owner, guest), patiently).toHaveProperty("stoppedMs");
}

beforeAll(async () => {
  fleet = await Fleet.start({ profile: "lan", guests: [], later: guests, berth: false });
  await sh(`head -c 8M /dev/urandom > data; cp data plain.disk
    for name in packed.disk base; do qemu-img convert -O qcow2 data $name; done
    qemu-img create -f qcow2 -b base -F qcow2 stacked.disk; chmod 666 *.disk base`);
  fleet.setPolicy(
    guests.map((name) => ({
      name,
      host: "h1|h2",
      devices: `<disk type='file' device='disk'><driver name='qemu' type='${formats[name]}'/><source file='${fleet.storage}/${name}.disk'/><target dev='vdb' bus='virtio'/></disk>`,
    })),
  );
  await sh("cp base base.saved; truncate -s 5M base");
  await fleet.startBerth();
  await fleet.calm(["plain", "packed"]);
}, 240_000);
afterAll(() => fleet?.stop());

it("a guest that has never run stays off until its backing image is complete", async () => {
  const why = `its backing image ${fleet.storage}/base is incomplete`;
  await expect.poll(() => output(fleet.host("h3"), "explain stacked"), patiently).toContain(why);
  expect(await runningOn(fleet.hosts)).toEqual(["plain", "packed"]);
  await sh("cat base.saved > base");
  await fleet.calm(guests);
}, 240_000);

it("stopped guests stay off on half a disk, say why, and start once the copies are complete", async () => {
  for (const guest of ["plain", "packed"] as const) await stop(guest);
  await sh(`qemu-img convert -c -O qcow2 packed.disk packed.saved; head -c 4M packed.saved > packed.disk
    mv plain.disk plain.saved; head -c 4M plain.saved > plain.disk; chmod 666 plain.disk`);
  for (const line of ["set plain --disk 16M", "snapshot create plain half", "clone packed twin --down"])
    expect(await output(fleet.host("h1"), `${line} --yes`)).toContain("is incomplete");
  expect(statSync(`${fleet.storage}/plain.disk`).size).toBe(4 * mebibyte);
  for (const guest of ["plain", "packed"]) await berth(fleet.host("h3"), `start ${guest} --no-wait`);
  const status = () => output(fleet.host("h3"), "status");
  await expect.poll(status, patiently).toContain(`plain.disk is incomplete: it has 4194304 of the 8388608 bytes`);
  await expect
    .poll(status, patiently)
    .toContain(`packed.disk is incomplete: it has 4194304 bytes, and its qcow2 tables`);
  expect(await runningOn(fleet.hosts)).toEqual(["stacked"]);
  await sh("cat packed.saved > packed.disk; cat plain.saved > plain.disk");
  await fleet.calm(guests);
}, 300_000);

it("accept-data starts a guest on a disk that was shrunk on purpose", async () => {
  await stop("plain");
  await sh("qemu-img resize -f raw --shrink plain.disk 6M");
  await berth(fleet.host("h1"), "start plain --no-wait");
  await expect.poll(() => output(fleet.host("h1"), "explain plain"), patiently).toContain("it has 6291456 of the");
  expect(await berth(fleet.host("h1"), "accept-data plain --operator ops --yes")).toMatchObject({ code: 0 });
  await fleet.calm(guests);
  expect(sizeOn(fleet.host("h1"), "plain")).toMatchObject({ virtualBytes: 6 * mebibyte });
}, 240_000);

it("guests fail over after their disks were resized while they ran", async () => {
  const [h1, h2] = [fleet.host("h1"), fleet.host("h2")];
  await h1.libvirtd.virsh("blockresize", "plain", "vdb", "3M");
  await expect.poll(() => sizeOn(h2, "plain"), patiently).toMatchObject({ virtualBytes: 3 * mebibyte });
  for (const guest of guests) await (await fleet.ownerOf(guest)).libvirtd.virsh("blockresize", guest, "vdb", "1G");
  await h1.powerCut();
  await expect.poll(() => runningOn([h2]), patiently).toEqual(guests);
}, 240_000);
