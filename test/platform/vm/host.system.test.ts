/**
 * A host as docs/installation.md makes it: a whole Debian machine with its own kernel, systemd, libvirt and watchdog device. It is emulated
 * and takes minutes, so it is an extended suite.
 */
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { Lab } from "./lab.ts";
import type { Machine } from "./machine.ts";

const guests = ["web1", "web2"];
/** More than any profile allows, which the status says: an emulated processor needs ten seconds to start the dead-man anew. */
const watchdogSeconds = 60;
const minutes = (count: number) => count * 60_000;
/** Emulated, and beside whatever else this machine does: only what never comes is late. */
const patient = { timeout: minutes(20), interval: 500 };

let lab: Lab | undefined;
let host: Machine;

beforeAll(async () => {
  lab = new Lab({ guests });
  host = await lab.machine("h1", { watchdog: true });
}, minutes(60));

afterAll(() => lab?.close(), 30_000);

const show = async (unit: string, property: string) =>
  (await host.must(`systemctl show -P ${property} ${unit}`)).trim();

/** Waits until every guest shows that it executes, from now on. */
async function executing(): Promise<void> {
  const since = performance.now();
  const late = () => guests.filter((guest) => (host.ticks.get(guest)?.at(-1) ?? 0) <= since);
  await vi
    .waitFor(() => expect(late()).toEqual([]), patient)
    .catch(async (error: unknown) => {
      throw new Error((await host.run("berth status; journalctl -n 60 --no-pager -u 'berth-*'")).out, { cause: error });
    });
}

describe("a Debian host", { timeout: minutes(60) }, () => {
  it("installs the package while systemd and libvirt run, and setting it up again changes nothing", async () => {
    await host.must("cp /var/tmp/ticking.rom /var/lib/libvirt/images/");
    await host.must(`echo 'options i6300esb heartbeat=${watchdogSeconds}' > /etc/modprobe.d/berth-watchdog.conf`);
    await host.must("rmmod i6300esb && modprobe i6300esb");
    expect(await host.must("dpkg -i /var/tmp/berth.deb")).toContain("berth fleet init");
    const again = await host.must("/usr/lib/berth/package/deploy/set-up.sh");
    expect(again).not.toMatch(/^(wrote|created|linked)|[Ff]ailed/m);
    expect(await show("berth-agent", "ActiveState")).toBe("inactive");
  });

  it("founds a fleet and runs its guests, with a fed watchdog device that the status names", async () => {
    await host.must("cp /var/tmp/promises.cf /etc/berth/policy/promises.cf");
    await host.must("printf 'watchdog: /dev/watchdog\\nshutdown_timeout: 1\\n' > /etc/berth/conf.d/test.yaml");
    await host.must("berth fleet init --profile wan");
    await executing();
    const status = await host.must("berth status");
    expect(status).toContain("watchdog fed");
    expect(status).toContain(`the watchdog device's timeout is ${watchdogSeconds}000 ms`);
  });

  it("has its hook asked under libvirt's AppArmor profile: a promised guest is refused in Berth's words, any other starts", async () => {
    expect(await host.must("cat /proc/$(cat /run/libvirtd.pid)/attr/current")).toContain("(enforce)");
    await host.must("virsh define /var/tmp/stray.xml && virsh start stray");
    await host.must("virsh destroy stray");
    await host.must("sed -i '0,/running/s//down/' /etc/berth/policy/promises.cf && berth reload");
    const down = async () => expect((await host.run("virsh domstate web1")).out).toContain("shut off");
    await vi.waitFor(down, patient);
    expect(await host.run("virsh start web1")).toMatchObject({ status: 1, out: expect.stringContaining("berth: ") });
    await host.must("cp /var/tmp/promises.cf /etc/berth/policy/promises.cf && berth reload");
    await executing();
  });

  it("starts a killed agent and a killed dead-man again, and the guests run on", async () => {
    for (const unit of ["berth-agent", "berth-dead-man"]) {
      const before = await show(unit, "MainPID");
      await host.must(`systemctl kill -s KILL ${unit}`);
      const again = async () => {
        expect(await show(unit, "ActiveState")).toBe("active");
        expect(await show(unit, "MainPID")).not.toBe(before);
      };
      await vi.waitFor(again, patient);
    }
    await executing();
  });

  it("hands its guests over or switches them off when it is shut down, and runs them again after the boot", async () => {
    const before = host.events.length;
    const atMs = performance.now();
    await host.run("systemctl --no-block reboot");
    await vi.waitFor(() => expect(host.events.slice(before).map(({ event }) => event)).toContain("RESET"), patient);
    console.log(`shutdown took ${((performance.now() - atMs) / 1000).toFixed(0)} s`);
    // The device did not cut it short.
    expect(host.events.slice(before).map(({ event }) => event)).not.toContain("WATCHDOG");
    await host.booted();
    await executing();
    const started = await Promise.all(
      ["berth-dead-man", "libvirtd"].map(async (unit) => Number(await show(unit, "ActiveEnterTimestampMonotonic"))),
    );
    expect(started[0]).toBeLessThan(started[1] ?? 0);
    const status = await host.must("berth status -o json");
    expect(status).toMatch(/^ {6}"draining": false/m);
    // Its module was not there yet when the dead-man's unit started.
    expect(status).toContain('"watchdog": "fed"');
  });

  it("ends a dead-man that is stopped beside the agent, and the next one pauses the guests", async () => {
    // Ended as soon as the dead-man, the agent could be back before its lease is over.
    const directory = "/run/systemd/system/berth-agent.service.d";
    await host.must(`mkdir -p ${directory} && printf '[Service]\\nWatchdogSec=0\\n' > ${directory}/stays.conf`);
    await host.must("systemctl daemon-reload && systemctl restart berth-agent");
    await executing();
    const ended = await show("berth-dead-man", "NRestarts");
    await host.must(`kill -STOP ${await show("berth-agent", "MainPID")} ${await show("berth-dead-man", "MainPID")}`);
    await vi.waitFor(async () => expect(await show("berth-dead-man", "NRestarts")).not.toBe(ended), patient);
    const passed = "journalctl -b -q --no-pager -u berth-dead-man --since -2min | grep 'DEADLINE_PASSED.* 2 protected'";
    await vi.waitFor(async () => expect((await host.run(passed)).status).toBe(0), patient);
    await host.must(`rm -r ${directory} && systemctl daemon-reload && systemctl kill -s KILL berth-agent`);
    await executing();
  });

  it("is reset by its watchdog device when systemd does not look after its services", async () => {
    await host.must("systemctl service-watchdogs off");
    const before = host.events.length;
    const atMs = performance.now();
    await host.must(`kill -STOP ${await show("berth-agent", "MainPID")} ${await show("berth-dead-man", "MainPID")}`);
    await vi.waitFor(() => expect(host.events.slice(before).map(({ event }) => event)).toContain("WATCHDOG"), patient);
    const event = host.events.slice(before).find((one) => one.event === "WATCHDOG");
    console.log(`reset ${(((event?.atMs ?? 0) - atMs) / 1000).toFixed(1)} s after the two were stopped`);
    await host.booted();
    await executing();
  });
});
