/** A real Linux guest from `berth new --uefi`. The tests depend on their order. */
import { copyFileSync } from "node:fs";
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { linuxGuestImage } from "../../support/linux-guest/guest.ts";
import { findFirmware, GuestFirmware, labelBytes, stateDirectory } from "../../support/linux-guest/guest-firmware.ts";
import { patience, Site } from "../life/site.ts";

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const site = new Site();
const label = "written before the power cut".padEnd(labelBytes, ".");
let [first, second] = ["", ""];

async function bootedOn(host: string): Promise<GuestFirmware> {
  await site.succeeds(host, 'timeout --foreground 5 grep -a -m 1 synced < "$(virsh ttyconsole db1)"');
  return new GuestFirmware(site.machines.host(host), "db1");
}

beforeAll(async () => {
  await site.open();
  copyFileSync(linuxGuestImage(), site.file("guests/linux.qcow2"));
  site.on("h3", "ssh-keygen -q -t ed25519 -N '' -f /share/key");
});

afterAll(() => site.machines.close());

it("boots with UEFI and a TPM, and needs no further change", async () => {
  const hardware = "--uefi --memory 256M --cpus 1 --disk 1G --network lab --address 198.51.100.200/24";
  site.berth(`new db1 --image /srv/guests/linux.qcow2 --ssh-key /share/key.pub ${hardware} --host 'h1|h2' --push`);
  first = await site.ownerOf("db1");
  second = first === "h1" ? "h2" : "h1";
  (await bootedOn(first)).write(label);
  site.on(first, "berth plan --detailed-exitcode");
});

it("fails over with its UEFI variables, its TPM and the address in its seed", async () => {
  await expect
    .poll(() => findFirmware(site.machines.host(second), stateDirectory, label), patience)
    .toEqual(["nvram", "tpm"]);
  await site.machines.powerCut(first);
  await site.ownerOf("db1", second);
  expect((await bootedOn(second)).read()).toEqual({ bootEntry: label, tpm: label });
  site.on(second, "grep -q 198.51.100.200/24 /run/libvirt/berth/seeds/db1.iso");
});

it("is named by a shutdown of the fleet that has to power it off", () => {
  // The firmware ignores the power button, whereas the booted system can be off within a second.
  site.on(second, "virsh reset db1");
  expect(site.berth("fleet shutdown --within 1s")).toMatch(/by force.*: db1\./);
});
