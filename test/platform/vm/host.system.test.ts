/**
 * A host installed as docs/installation.md describes: a complete Debian machine with its own kernel, systemd, libvirt
 * and watchdog device. The machine is emulated and the tests take minutes, so they form an extended suite.
 */
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { Lab } from "./lab.ts";
import type { Machine } from "./machine.ts";

const guests = ["web1", "web2"];
/** The timeout of the configured device. `watchdog.system.test.ts` tests the default devices. */
const watchdogSeconds = 60;
const minutes = (count: number) => count * 60_000;
/** Very generous, because the machine is emulated and shares its CPU with other work. */
const waitOptions = { timeout: minutes(20), interval: 500 };

let lab: Lab | undefined;
let host: Machine;

beforeAll(async () => {
  lab = new Lab({ guests });
  host = await lab.machine("h1", { watchdog: true });
}, minutes(60));

afterAll(() => lab?.close(), 30_000);

const show = async (unit: string, property: string) =>
  (await host.must(`systemctl show -P ${property} ${unit}`)).trim();

async function executing(): Promise<void> {
  const since = performance.now();
  const late = () => guests.filter((guest) => (host.ticks.get(guest)?.at(-1) ?? 0) <= since);
  await vi
    .waitFor(() => expect(late()).toEqual([]), waitOptions)
    .catch(async (error: unknown) => {
      throw new Error((await host.run("berth status; journalctl -n 60 --no-pager -u 'berth-*'")).out, { cause: error });
    });
}

describe("a Debian host", { timeout: minutes(60) }, () => {
  it("installs the package while systemd and libvirt run, and a second setup changes nothing", async () => {
    await host.must("cp /var/tmp/ticking.rom /var/lib/libvirt/images/");
    await host.must(`echo 'options i6300esb heartbeat=${watchdogSeconds}' > /etc/modprobe.d/berth-watchdog.conf`);
    await host.must("rmmod i6300esb && modprobe i6300esb");
    expect(await host.must("dpkg -i /var/tmp/berth.deb")).toContain("berth fleet init");
    const again = await host.must("/usr/lib/berth/package/deploy/set-up.sh");
    expect(again).not.toMatch(/^(wrote|created|linked)|[Ff]ailed/m);
    expect(await show("berth-agent", "ActiveState")).toBe("inactive");
  });

  it("bootstraps a fleet, runs its guests, and reports the watchdog device as fed", async () => {
    await host.must("cp /var/tmp/promises.cf /etc/berth/policy/promises.cf");
    await host.must("printf 'watchdog: /dev/watchdog\\nshutdown_timeout: 1\\n' > /etc/berth/conf.d/test.yaml");
    await host.must("berth fleet init --profile wan");
    await executing();
    expect(await host.must("berth status")).toContain("watchdog fed");
    // A second of the i6300ESB lasts 1,024 ms.
    expect(await host.must("cat /run/berth/dead-man-heartbeat")).toContain(`"guard":${watchdogSeconds * 1_024}`);
  });

  it("runs the hook under libvirt's AppArmor profile: a guest promised down is refused, and an unmanaged one starts", async () => {
    expect(await host.must("cat /proc/$(cat /run/libvirtd.pid)/attr/current")).toContain("(enforce)");
    await host.must("virsh define /var/tmp/stray.xml && virsh start stray");
    await host.must("virsh destroy stray");
    await host.must("sed -i '0,/running/s//down/' /etc/berth/policy/promises.cf && berth reload");
    const down = async () => expect((await host.run("virsh domstate web1")).out).toContain("shut off");
    await vi.waitFor(down, waitOptions);
    expect(await host.run("virsh start web1")).toMatchObject({ status: 1, out: expect.stringContaining("berth: ") });
    await host.must("cp /var/tmp/promises.cf /etc/berth/policy/promises.cf && berth reload");
    await executing();
  });

  it("restarts a killed agent and a killed dead-man, and the guests keep running", async () => {
    for (const unit of ["berth-agent", "berth-dead-man"]) {
      const before = await show(unit, "MainPID");
      await host.must(`systemctl kill -s KILL ${unit}`);
      const again = async () => {
        expect(await show(unit, "ActiveState")).toBe("active");
        expect(await show(unit, "MainPID")).not.toBe(before);
      };
      await vi.waitFor(again, waitOptions);
    }
    await executing();
  });

  it("stops its guests during shutdown, and runs them again after the reboot", async () => {
    const before = host.events.length;
    const atMs = performance.now();
    await host.run("systemctl --no-block reboot");
    await vi.waitFor(() => expect(host.events.slice(before).map(({ event }) => event)).toContain("RESET"), waitOptions);
    console.log(`shutdown took ${((performance.now() - atMs) / 1000).toFixed(0)} s`);
    // The reset came from the reboot and not from the watchdog device.
    expect(host.events.slice(before).map(({ event }) => event)).not.toContain("WATCHDOG");
    await host.booted();
    await executing();
    const started = await Promise.all(
      ["berth-dead-man", "libvirtd"].map(async (unit) => Number(await show(unit, "ActiveEnterTimestampMonotonic"))),
    );
    expect(started[0]).toBeLessThan(started[1] ?? 0);
    const status = await host.must("berth status -o json");
    expect(status).toMatch(/^ {6}"draining": false/m);
    // The watchdog is fed even though its kernel module was not loaded yet when the dead-man's unit started.
    expect(status).toContain('"watchdog": "fed"');
  });

  it("restarts a dead-man that is stopped together with the agent, and the new dead-man pauses the guests", async () => {
    // Disable the agent's systemd watchdog. Otherwise the agent would be restarted along with the dead-man, and could
    // be back before its lease expires.
    const directory = "/run/systemd/system/berth-agent.service.d";
    await host.must(`mkdir -p ${directory} && printf '[Service]\\nWatchdogSec=0\\n' > ${directory}/stays.conf`);
    await host.must("systemctl daemon-reload && systemctl restart berth-agent");
    await executing();
    const ended = await show("berth-dead-man", "NRestarts");
    await host.must(`kill -STOP ${await show("berth-agent", "MainPID")} ${await show("berth-dead-man", "MainPID")}`);
    await vi.waitFor(async () => expect(await show("berth-dead-man", "NRestarts")).not.toBe(ended), waitOptions);
    const passed = "journalctl -b -q --no-pager -u berth-dead-man --since -2min | grep 'DEADLINE_PASSED.* 2 protected'";
    await vi.waitFor(async () => expect((await host.run(passed)).status).toBe(0), waitOptions);
    await host.must(`rm -r ${directory} && systemctl daemon-reload && systemctl kill -s KILL berth-agent`);
    await executing();
  });

  it("is reset by its watchdog device if both daemons are stopped and systemd's service watchdogs are off", async () => {
    await host.must("systemctl service-watchdogs off");
    const before = host.events.length;
    const atMs = performance.now();
    await host.must(`kill -STOP ${await show("berth-agent", "MainPID")} ${await show("berth-dead-man", "MainPID")}`);
    await vi.waitFor(
      () => expect(host.events.slice(before).map(({ event }) => event)).toContain("WATCHDOG"),
      waitOptions,
    );
    const event = host.events.slice(before).find((one) => one.event === "WATCHDOG");
    console.log(`reset ${(((event?.atMs ?? 0) - atMs) / 1000).toFixed(1)} s after the two were stopped`);
    await host.booted();
    await executing();
  });
});
