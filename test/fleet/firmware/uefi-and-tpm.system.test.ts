/**
 * A real Linux guest whose UEFI variables and TPM state are in libvirt's default locations on its host's local disk.
 * The agents are installed from the Debian package, so they run in their systemd sandbox.
 */
import { randomBytes } from "node:crypto";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { consoleLogOf, linuxGuestImage, virtInstallCommand } from "../../support/linux-guest/guest.ts";
import { findFirmware, GuestFirmware, labelBytes, stateDirectory } from "../../support/linux-guest/guest-firmware.ts";
import { inspectDisk, lostRecords, parseConsole } from "../../support/linux-guest/records.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

vi.setConfig({ testTimeout: 900_000 });

const hosts = ["h1", "h2"] as const;
const members = [...hosts, "nas"];
const [base, overlay] = ["/srv/guests/db1.qcow2", "/srv/guests/db1.backup"];
/** Long enough for an emulated UEFI boot on a busy machine. */
const waitOptions = { timeout: 400_000, interval: 1_000 };
/** Prefix of every label, so that one search finds any version of the firmware state. */
const secret = randomBytes(8).toString("hex");

const machines = new MachineRoom();
/** The boots that are expected to have written to the disk, in order. */
const boots: (string | undefined)[] = [];
let newestLabel = "";
let skipReason: string | undefined;

const on = (host: string, command: string) => machines.host(host).must(command);
const outside = (path: string) => join(machines.host("nas").share, path.replace("/srv/", ""));
const consoleOn = (host: string) => parseConsole(machines.host(host).run(`cat ${consoleLogOf("db1")}`).output);
const firmwareOn = (host: string) => new GuestFirmware(machines.host(host), "db1");

/** Waits until db1 has synced ten more records on this host, and returns the id of the boot that wrote the last one. */
async function writesOn(host: string): Promise<string | undefined> {
  const wanted = consoleOn(host).synced.length + 10;
  await expect.poll(() => consoleOn(host).synced.length, waitOptions).toBeGreaterThanOrEqual(wanted);
  return consoleOn(host).synced.at(-1)?.boot;
}

function changeFirmwareOn(host: string, version: string): void {
  newestLabel = `${secret} ${version}`.padEnd(labelBytes, ".");
  firmwareOn(host).write(newestLabel);
}

function expectNewestFirmwareOn(host: string): void {
  expect(firmwareOn(host).read()).toEqual({ bootEntry: newestLabel, tpm: newestLabel });
}

async function expectBootFromNewestStateOn(host: string): Promise<void> {
  await vi.waitFor(async () => expect(boots).not.toContain(await writesOn(host)), waitOptions);
  boots.push(consoleOn(host).synced.at(-1)?.boot);
  expectNewestFirmwareOn(host);
  expect(firmwareOn(host).hasBootedFromEntry()).toBe(true);
  expect(on(host, "virsh domblklist db1")).toContain(overlay);
}

const firmwareIn = (host: string, command: string, label: string) => findFirmware(machines.host(host), command, label);

/** Replication is asynchronous, so a power cut before this resolves would lose the newest firmware state. */
async function replicatedTo(host: string): Promise<void> {
  await expect.poll(() => firmwareIn(host, stateDirectory, newestLabel), waitOptions).toEqual(["nvram", "tpm"]);
}

beforeAll(async () => {
  await machines.open(members);
  on("nas", "systemctl mask --now libvirtd.service libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket");
  // The shared directory stands in for NFS, where libvirt cannot count a disk's users in extended attributes.
  for (const host of hosts) on(host, "echo 'remember_owner = 0' >> /etc/libvirt/qemu.conf; systemctl restart libvirtd");
  copyFileSync(linuxGuestImage(), outside(base));
  const options = ["--tpm emulator,model=tpm-crb,backend.version=2.0"];
  on("h1", `chmod 600 ${base} && ${virtInstallCommand({ name: "db1", disk: base, firmware: "uefi", options })}`);
  for (const host of members) on(host, "dpkg -i /root/berth_*.deb");
}, 900_000);

beforeEach(({ skip }) => {
  if (skipReason !== undefined) skip(skipReason);
});

/** Declares a test that later tests depend on. If it fails, they are skipped. */
function step(title: string, run: () => Promise<void>): void {
  it(title, async ({ onTestFailed }) => {
    onTestFailed(() => {
      skipReason = `"${title}" failed`;
      const report = `berth explain guest/db1; journalctl -u 'berth-*' -n 40; tail ${consoleLogOf("db1")}`;
      for (const host of hosts) console.log(machines.host(host).run(report).output);
    });
    await run();
  });
}

afterAll(() => machines.close());

step("replicates the firmware state of a running guest that the fleet adopts", async () => {
  boots.push(await writesOn("h1"));
  changeFirmwareOn("h1", "before Berth");
  expectNewestFirmwareOn("h1");
  expect(firmwareOn("h1").hasBootedFromEntry()).toBe(false);

  on("h1", "berth import --all --host any > /root/site.cf");
  on("h1", "berth fleet init --fleet shop --tokens 2 2> /dev/null > /srv/guests/tokens");
  on("h2", "BERTH_TOKEN=$(sed -n 1p /srv/guests/tokens) berth fleet join");
  on("nas", "BERTH_TOKEN=$(sed -n 2p /srv/guests/tokens) berth witness");
  await expect.poll(() => on("h1", "berth fleet members").match(/^\S+ +voter +yes/gm), waitOptions).toHaveLength(3);
  on("h1", "berth policy push /root/site.cf --wait");
  await replicatedTo("h2");
  expect(await writesOn("h1")).toBe(boots[0]);
});

step("fails over after a snapshot and a power cut, to a host that has never run a guest", async () => {
  on("h1", "virsh snapshot-create-as db1 backup --disk-only --atomic --no-metadata");
  changeFirmwareOn("h1", "after snapshot");
  await writesOn("h1");
  await replicatedTo("h2");
  expect(on("h2", "find /var/lib/libvirt -path '*/nvram/*' -o -path '*/swtpm/*'")).toBe("");
  await machines.powerCut("h1");
  await expectBootFromNewestStateOn("h2");
});

step("keeps newer firmware state when the old host returns with its older copies", async () => {
  changeFirmwareOn("h2", "on h2");
  await machines.powerOn("h1");
  const copies = "cat /var/lib/libvirt/qemu/nvram/db1_VARS.fd /var/lib/libvirt/swtpm/*/tpm2/*.permall";
  expect(firmwareIn("h1", copies, `${secret} after snapshot`)).toEqual(["nvram", "tpm"]);
  await replicatedTo("h1");
  expect(await writesOn("h2")).toBe(boots.at(-1));
  expectNewestFirmwareOn("h2");
});

step("live-migrates back to the original host", async () => {
  await vi.waitFor(() => expect(on("h1", "berth move db1 --to h1 --dry-run")).toMatch(/\blive\b/), waitOptions);
  expect(on("h1", "berth move db1 --to h1")).toContain("live to h1");
  expect(await writesOn("h1")).toBe(boots.at(-1));
  expectNewestFirmwareOn("h1");
});

step("reboots on the original host with the newest firmware state", async () => {
  on("h1", "virsh shutdown db1");
  await expectBootFromNewestStateOn("h1");
});

step("fails over with the newest firmware state to a host that has older copies", async () => {
  changeFirmwareOn("h1", "back on h1");
  await replicatedTo("h2");
  await machines.powerCut("h1");
  await expectBootFromNewestStateOn("h2");
});

step("shuts down cleanly under a hold", async () => {
  await machines.powerOn("h1");
  await vi.waitFor(() => on("h2", "berth hold guest/db1 --for 1h"), waitOptions);
  on("h2", "virsh shutdown db1");
  await expect.poll(() => on("h2", "virsh domstate db1 --reason"), waitOptions).toContain("shut off (shutdown)");
});

it("has every synced write on a clean file system", () => {
  on("nas", `qemu-img check ${overlay} && qemu-img convert -O qcow2 ${overlay} /srv/guests/flat.qcow2`);
  const { faults, records } = inspectDisk(outside("/srv/guests/flat.qcow2"));
  const consoles = hosts.map(consoleOn);
  const synced = consoles.flatMap((each) => each.synced);
  expect([...faults, ...consoles.flatMap(({ failures }) => failures)]).toEqual([]);
  expect(lostRecords(synced, records)).toEqual([]);
  expect([...new Set(records.map(({ boot }) => boot))]).toEqual(boots);
});

it("sends the witness the guest's state record without its firmware state", () => {
  expect(on("nas", `grep -rlF ${overlay} /var/lib/berth`)).not.toBe("");
  expect(firmwareIn("nas", stateDirectory, secret)).toEqual([]);
});

it.each(members)("leaks no firmware state into the events, the systemd journal or the debug bundle of %s", (host) => {
  on(host, "berth debug bundle /root/bundle.tar.gz");
  for (const command of ["berth events -o json", "journalctl --all -u 'berth-*'", "tar -xzOf /root/bundle.tar.gz"])
    expect(firmwareIn(host, command, secret), command).toEqual([]);
});
