/** The feeder's unit under a real systemd, with the simulated device. `test/platform/vm` repeats this with softdog. */
// @module-tag exclusive
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { softdogMs } from "@berth/claims";
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { MachineRoom } from "../../support/transcript/machine-room.ts";

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

const waitOptions = { timeout: 120_000, interval: 250 };
const machines = new MachineRoom();
const host = () => machines.host("h1");
const output = (command: string) => host().run(command).output.trim();
const wasReset = () => existsSync(join(host().share, "reset"));
const feederState = () => output("cut -d ' ' -f 5 /run/berth/watchdog-state");
const guest = () => output("virsh domstate web1; virsh domid web1");
const pauses = () => output("journalctl -u berth-dead-man | grep -c 'DEADLINE_PASSED.* [1-9] protected'");
const nowMs = () => Number.parseFloat(output("cat /proc/uptime")) * 1_000;
const leaseEndMs = () => Number(output("cut -sd ' ' -f 3 /run/berth/watchdog-[pe]* | sort -n | tail -n 1"));

/** Resolves when a device that was last fed at that time would have expired. */
async function outlastDevice(fromMs: number): Promise<void> {
  await expect.poll(() => wasReset() || nowMs() > fromMs + softdogMs + 1_000, waitOptions).toBe(true);
  expect(wasReset()).toBe(false);
}

async function steady(): Promise<void> {
  const state = () => [guest().split("\n")[0], feederState(), leaseEndMs() - nowMs() <= 4_000];
  await expect.poll(state, waitOptions).toEqual(["running", "fed", true]);
}

async function powerCycle(command: string): Promise<void> {
  host().run(`${command}; systemctl --no-block poweroff`);
  await expect.poll(() => host().isOff, waitOptions).toBe(true);
  await machines.powerCut("h1");
  await machines.powerOn("h1");
}

beforeAll(async () => {
  await machines.open(["h1"]);
  machines.startGuest("h1", "web1");
  host().must(`set -e; touch /.own-boot-id; echo SHUTDOWN_TIMEOUT=1 >> /etc/default/libvirt-guests
    sed -i 's|systemctl poweroff.*|sh -c "touch /share/reset; &"|' /etc/systemd/system/simulated-watchdog.service
    systemctl daemon-reload; systemctl restart simulated-watchdog; dpkg -i /root/berth_*.deb
    printf 'shutdown_timeout: 1\\nrestart_grace: 12\\nguest_defaults: { on_isolated: pause }\\n' > /etc/berth/conf.d/test.yaml
    berth import --all --host any > /etc/berth/policy/promises.cf`);
  expect(host().must("berth fleet init")).toContain("This host is guarded by /run/berth-watchdog/device");
});

beforeEach(async ({ onTestFailed }) => {
  onTestFailed(() => console.log(output("berth status; journalctl -n 60 -u 'berth-*'")));
  await steady();
});

afterEach(() => expect(wasReset()).toBe(false));
afterAll(() => machines.close());

it("pauses nothing when both daemons restart, the feeder is killed, or an operator tries to stop it", async () => {
  const before = [guest(), pauses()];
  host().must(`set -e; systemctl restart berth-agent berth-dead-man; systemctl kill -s KILL berth-watchdog
    ! systemctl stop berth-watchdog`);
  await outlastDevice(nowMs());
  expect([guest(), pauses()]).toEqual(before);
});

it.each([
  "systemctl stop berth-agent; systemctl stop berth-dead-man",
  "systemctl stop berth-dead-man; systemctl stop berth-agent",
  "systemctl stop berth-agent.path berth-agent berth-dead-man; mv /var/lib/berth/fleet.json /root/",
])("pauses the guest instead of resetting the host after `%s`", async (command) => {
  const before = guest();
  host().must(command);
  await outlastDevice(leaseEndMs());
  expect(guest()).toMatch(/^paused/);
  host().must("mv /root/fleet.json /var/lib/berth/; systemctl start berth-agent");
  await expect.poll(guest, waitOptions).toBe(before);
});

it.each(["true", "systemctl stop berth-agent berth-dead-man"])("powers off without a reset after `%s`", powerCycle);

it("resets the host if both daemons hang", async () => {
  host().must("systemctl service-watchdogs off; systemctl kill -s STOP berth-agent berth-dead-man");
  await expect.poll(() => wasReset() && host().isOff, waitOptions).toBe(true);
  rmSync(join(host().share, "reset"));
  await machines.powerCut("h1");
  await machines.powerOn("h1");
});

it("disarms the device and leaves no unit behind when Berth is removed", async () => {
  const before = guest();
  host().must("berth fleet leave --operator test && dpkg -r berth");
  await outlastDevice(nowMs());
  expect([guest(), output("systemctl list-units --no-legend --all 'berth-*'")]).toEqual([before, ""]);
});
