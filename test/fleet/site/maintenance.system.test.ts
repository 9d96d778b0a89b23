import { expect, test, vi } from "vitest";
import { hosts, Site } from "./site.ts";

vi.setConfig({ testTimeout: 900_000 });

const site = new Site();
const isFree = (host: string) => site.status(host)?.maintenance?.step === "free";
const maintain = (host: string, rest: string) =>
  site.on(host, `systemd-run --collect --unit maintain berth maintain ${rest}`);
const offHost = () => site.until("a host reboots", () => hosts.find((host) => site.isOff(host)));

test("the timer is disabled, and its service does nothing while no reboot is required", async () => {
  await site.open([{ name: "db1", host: "h1" }]);
  expect(site.run("h1", "systemctl is-enabled berth-maintain.timer").output).toBe("disabled\n");
  site.on("h1", "systemctl start berth-maintain.service");
  expect(site.status("h1")?.maintenance).toBeUndefined();
});

test("a host of the fleet refuses to sleep, unless its operator allows that", () => {
  // This unit depends on the target as systemd's own do, but it does not put the machine to sleep.
  const sleep = () => site.run("h1", "systemd-run --wait -p Requires=sleep.target -p After=sleep.target true").status;
  expect(sleep()).not.toBe(0);
  site.on("h1", "systemctl disable berth-awake.service");
  expect(sleep()).toBe(0);
});

test("three hosts that begin at once reboot in turn", async () => {
  for (const host of ["h1", "h2"]) maintain(host, "--reboot -- sh -c 'hostname >> /share/updated'");
  site.on("h3", "touch /run/reboot-required && systemctl start --no-block berth-maintain.service");
  const waiting = new Set(hosts);
  while (waiting.size > 0) {
    const host = await offHost();
    expect(waiting.delete(host)).toBe(true);
    const other = hosts.find((each) => each !== host) ?? "";
    await expect
      .poll(() => site.status(other)?.maintenance, { timeout: 30_000 })
      .toMatchObject({ host, step: "rebooting", waiting: [...waiting] });
    expect((await site.writes("db1")).host).not.toBe(host);
    await site.powerOn(host);
  }
  await site.until("the slot is free", () => hosts.every(isFree));
  expect(site.read("updated").trim().split("\n").sort()).toEqual(["h1", "h2"]);
  expect(hosts.map((host) => site.status(host)?.draining)).toEqual([false, false, false]);
});

test("a command that fails reaches one host only, until the slot is released", async () => {
  expect(site.run("h1", "berth maintain --reboot -- false")).toMatchObject({
    status: 1,
    output: expect.stringContaining("false exited with code 1"),
  });
  await site.until("h2 reports the failure", () => site.finding("h2", "MAINTENANCE_FAILED"));
  expect(site.run("h2", "berth maintain -- sh -c 'echo ran > /share/second'").status).toBe(6);
  expect(site.read("second")).toBe("");
  site.on("h3", "berth maintain --release && berth undrain h1");
  await site.until("the slot is free", () => hosts.every(isFree));
});

test("the broken preference is a quiet finding, and balance repairs it", async () => {
  expect(site.finding("h2", "AFFINITY_BROKEN")).toMatchObject({ needs_look: false, guests: ["db1"] });
  site.on("h2", "berth balance");
  expect((await site.writes("db1")).host).toBe("h1");
  expect(site.finding("h2", "AFFINITY_BROKEN")).toBeUndefined();
});

test("an update that breaks libvirt fails the check, and the host stays drained", () => {
  const units = "libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket libvirtd.service";
  const { status, output } = site.run("h2", `berth maintain --step-timeout 15s -- systemctl stop ${units}`);
  expect([status, site.status("h2")?.draining]).toEqual([1, true]);
  expect(output).toContain("h2 did not pass its check: hypervisor");
  site.on("h2", `systemctl start ${units} && berth maintain --release && berth undrain`);
});

test("a host that never returns keeps the slot, and then the quorum refuses the next one", async () => {
  await site.until("the slot is free", () => hosts.every(isFree));
  maintain("h3", "--reboot --step-timeout 30s");
  await offHost();
  expect(site.run("h1", "berth maintain --reboot")).toMatchObject({
    status: 6,
    output: expect.stringContaining("it had not returned from its reboot"),
  });
  expect(site.finding("h2", "MAINTENANCE_FAILED")?.needs_look).toBe(true);
  site.on("h1", "berth maintain --release");
  expect(site.run("h1", "berth maintain --reboot")).toMatchObject({
    status: 6,
    output: expect.stringContaining("no quorum without h1"),
  });
  expect(site.on("h1", "berth drain --dry-run")).toContain("warning: the fleet has no quorum without h1");
});

test("the guest has never restarted", async () => {
  expect(site.boots("db1")).toEqual([(await site.writes("db1")).boot]);
});
