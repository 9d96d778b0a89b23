/** Upgrades a fleet host by host from the package of the previous release, and takes it back, with stock settings. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import { consoleLogOf, linuxGuestImage, virtInstallCommand } from "../../support/linux-guest/guest.ts";
import { findFirmware, GuestFirmware, labelBytes, stateDirectory } from "../../support/linux-guest/guest-firmware.ts";
import { type GuestRecord, inspectDisk, lostRecords, parseConsole } from "../../support/linux-guest/records.ts";
import { packageOf, releases } from "../../support/released-checkout.ts";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const hosts = ["h1", "h2"];
const members = [...hosts, "nas"];
const disk = "/srv/guests/db1.qcow2";
const packages = { earlier: "/share/earlier.deb", current: "/root/berth_*.deb" };
const waitOptions = { timeout: 300_000, interval: 1_000 };

describe("a fleet of the previous release", () => {
  const machines = new MachineRoom();
  const boots: (string | undefined)[] = [];
  let label = "";
  let backedUp: readonly GuestRecord[] = [];
  let skipReason: string | undefined;

  const on = (host: string, command: string) => machines.host(host).must(command);
  const eventually = (host: string, command: string) => vi.waitFor(() => on(host, command), waitOptions);
  const shared = (path: string) => join(machines.host("nas").share, path);
  const consoleOn = (host: string) => parseConsole(machines.host(host).run(`cat ${consoleLogOf("db1")}`).output);
  const firmwareOn = (host: string) => new GuestFirmware(machines.host(host), "db1");
  const copiesOfWeb = (among = hosts) =>
    among.filter((host) => on(host, "virsh list --name --state-running").includes("web1")).length;
  const pausesOn = (host: string) =>
    on(host, "journalctl -u berth-dead-man").match(/DEADLINE_PASSED.* [1-9] protected/g);

  /** Waits for further writes of db1, and returns the id of the boot that made them. */
  async function writesOn(host: string): Promise<string | undefined> {
    const before = consoleOn(host).synced.length;
    await expect.poll(() => consoleOn(host).synced.length, waitOptions).toBeGreaterThan(before + 5);
    return consoleOn(host).synced.at(-1)?.boot;
  }

  function changeFirmwareOn(host: string, text: string): void {
    label = text.padEnd(labelBytes, ".");
    firmwareOn(host).write(label);
  }

  async function expectBootOn(host: string): Promise<void> {
    await vi.waitFor(async () => expect(boots).not.toContain(await writesOn(host)), waitOptions);
    boots.push(consoleOn(host).synced.at(-1)?.boot);
    expect(firmwareOn(host).read()).toEqual({ bootEntry: label, tpm: label });
  }

  async function untilAllVote(): Promise<void> {
    for (const host of hosts) await eventually(host, "berth status | grep '3 of 3 voters'");
  }

  /** Checks that db1 is neither restarted nor paused on `owner`, and that web1 keeps its state. */
  async function install(release: keyof typeof packages, targets: readonly string[], owner: string): Promise<void> {
    for (const host of targets) {
      const pauses = pausesOn(owner);
      on(host, `dpkg -i --force-downgrade ${packages[release]}`);
      expect(on(host, "berth --version").includes(releases.latest.slice(0, 7))).toBe(release === "earlier");
      await untilAllVote();
      expect([await writesOn(owner), pausesOn(owner), copiesOfWeb()]).toEqual([boots.at(-1), pauses, 0]);
    }
  }

  beforeAll(async () => {
    await machines.open(members);
    on("nas", "systemctl mask --now libvirtd.service libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket");
    // The shared directory stands in for NFS, where libvirt cannot count a disk's users in extended attributes.
    for (const host of hosts)
      on(host, "echo 'remember_owner = 0' >> /etc/libvirt/qemu.conf; systemctl restart libvirtd");
    copyFileSync(packageOf(releases.latest), shared("earlier.deb"));
    copyFileSync(linuxGuestImage(), shared("guests/db1.qcow2"));
    const options = ["--tpm emulator,model=tpm-crb,backend.version=2.0"];
    on("h1", virtInstallCommand({ name: "db1", disk, firmware: "uefi", options }));
    machines.startGuest("h1", "web1");
    for (const host of members) on(host, `dpkg -i ${packages.earlier}`);
  });

  beforeEach(({ skip, task, onTestFailed }) => {
    if (skipReason !== undefined) skip(skipReason);
    onTestFailed(() => {
      skipReason = `"${task.name}" failed`;
      for (const host of hosts)
        console.log(machines.host(host).run("berth status; journalctl -u 'berth-*' -n 40").output);
    });
  });

  afterAll(() => machines.close());

  it("adopts the guests, and stops one", async () => {
    boots.push(await writesOn("h1"));
    changeFirmwareOn("h1", "before the upgrade");
    on("h1", "berth import --all --host any > /root/site.cf");
    on("h1", "berth fleet init --fleet shop --tokens 2 2> /dev/null > /share/tokens");
    on("h2", "BERTH_TOKEN=$(sed -n 1p /share/tokens) berth fleet join");
    on("nas", "BERTH_TOKEN=$(sed -n 2p /share/tokens) berth witness");
    await untilAllVote();
    on("h1", "berth policy push /root/site.cf --wait");
    for (const guest of ["db1", "web1"]) await eventually("h1", `berth events | grep 'CLAIMED.*${guest}'`);
    await eventually("h1", "berth stop web1");
    await expect.poll(() => copiesOfWeb(), waitOptions).toBe(0);
  });

  it("backs the guest up", async () => {
    await eventually("h1", "mkdir -p /share/backup; berth backup setup /share/backup --key-file /root/recovery.key");
    backedUp = consoleOn("h1").synced;
    on("h1", "berth backup create db1");
  });

  it("upgrades the guest's host", () => install("current", ["h1"], "h1"));

  it("fails over with the firmware state while the releases are mixed", async () => {
    changeFirmwareOn("h1", "while mixed");
    await expect
      .poll(() => findFirmware(machines.host("h2"), stateDirectory, label), waitOptions)
      .toEqual(["nvram", "tpm"]);
    await machines.powerCut("h1");
    await expectBootOn("h2");
    expect(copiesOfWeb(["h2"])).toBe(0);
    changeFirmwareOn("h2", "after the failover");
    await machines.powerOn("h1");
    await untilAllVote();
  });

  it("upgrades the other members, and then migrates live", async () => {
    await install("current", ["h2", "nas"], "h2");
    await eventually("h1", "berth move db1 --to h1 --dry-run | grep -w live");
    on("h1", "berth move db1 --to h1");
    expect(await writesOn("h1")).toBe(boots.at(-1));
  });

  it("restores the release's backup, and undoes that", async () => {
    on("h1", "berth stop db1 && berth restore db1 --yes");
    const restored = on("h1", "cd /srv/guests; ls berth-db1-vda*").trim();
    expect(backedUp).not.toEqual([]);
    expect(lostRecords(backedUp, inspectDisk(shared(`guests/${restored}`)).records)).toEqual([]);
    on("h1", "berth restore db1 --undo --yes && berth start db1");
    await expectBootOn("h1");
    on("h1", "berth backup create db1");
  });

  it("goes back host by host", () => install("earlier", members, "h1"));

  it("then makes a backup that the release would restore", () => {
    const [name] = /\d{8}T\d{6}Z-\w+/.exec(on("h1", "berth backup create db1 2>&1")) ?? expect.fail();
    on("h1", `berth restore db1 --backup ${name} --dry-run`);
  });

  it("then restarts the guest from its newest state, and lifts the stop", async () => {
    on("h1", "virsh shutdown db1");
    await expectBootOn("h1");
    await eventually("h2", "berth start web1");
    await expect.poll(() => copiesOfWeb(), waitOptions).toBe(1);
  });

  it("has lost no synced write, and booted the guest four times", async () => {
    await eventually("h1", "berth hold guest/db1 --for 1h");
    on("h1", "virsh shutdown db1");
    await eventually("h1", "virsh domstate db1 | grep 'shut off'");
    const { faults, records } = inspectDisk(shared("guests/db1.qcow2"));
    expect([
      faults,
      lostRecords(
        hosts.flatMap((host) => consoleOn(host).synced),
        records,
      ),
    ]).toEqual([[], []]);
    expect([...new Set(records.map(({ boot }) => boot))]).toEqual(boots);
  });
});
