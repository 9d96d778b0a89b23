/** Runs in a machine with its own kernel, because the device resets whatever has it. */
// @module-tag exclusive
import { expect, it, onTestFinished } from "vitest";
import { watchdogSetUpCommand } from "../../../packages/dead-man/src/watchdog/watchdog-reset-time.ts";
import { Lab } from "./lab.ts";

const patience = { timeout: 300_000, interval: 1_000 };

it("`fleet init --watchdog` gives the dead-man softdog, a later set-up adds hardware, and a hang resets the host", {
  timeout: 3_600_000,
}, async () => {
  const lab = new Lab({ guests: [] });
  onTestFinished(() => lab.close());
  const host = await lab.machine("h1", { watchdog: true });
  await host.must("udevadm settle; modprobe -r i6300esb; dpkg -i /var/tmp/berth.deb");
  expect(await host.must("berth fleet init --watchdog 2>&1")).toContain("lan-watchdog");
  const device = () => host.must("cd /sys/class/watchdog/watchdog0; echo $(cat identity state timeout)");
  await expect.poll(device, patience).toMatch(/^Software Watchdog active 5$/m);

  // After a boot, the module may be loaded with its default timeout.
  await host.must(
    "systemctl stop berth-agent berth-dead-man && rmmod softdog && modprobe softdog && systemctl start berth-dead-man",
  );
  await expect.poll(device, patience).toMatch(/^Software Watchdog active 5$/m);

  await host.must(`modprobe i6300esb && ${watchdogSetUpCommand}`);
  const hardware = () => host.must("cd /sys/class/watchdog/watchdog1; echo $(cat identity state timeout)");
  await expect.poll(hardware, patience).toMatch(/^i6300ESB timer active 5$/m);
  expect(await device()).toMatch(/^Software Watchdog active 5$/m);
  expect(await host.must("cat /run/berth/dead-man-heartbeat")).toContain('"watchdog":"fed","watchdogTimeoutMs":5000');

  const before = host.events.length;
  await host.must("systemctl kill -s STOP berth-dead-man");
  await expect.poll(() => host.events.slice(before).map(({ event }) => event), patience).toContain("RESET");
});
