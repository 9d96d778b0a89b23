/** Runs in a machine with its own kernel, because the device resets whatever has it. */
// @module-tag exclusive
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { softdogMs } from "@berth/claims";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import { packageOf, releases } from "../../support/released-checkout.ts";
import { Lab } from "./lab.ts";
import type { Machine } from "./machine.ts";

const patience = { timeout: 600_000, interval: 1_000 };
const daemons = ["berth-agent", "berth-dead-man"];
const softdog = "Software Watchdog";
const hardware = "i6300ESB timer";
const both = `${softdog} 3\n${hardware} 5`;
const setUp = "/usr/lib/berth/package/deploy/set-up.sh";
/** A stopped agent leaves a lease of this length. */
const graceSeconds = 15;
/** Longer than any device's timeout in these tests. */
const timeoutSeconds = 6;

describe.each(["bookworm", "trixie"] as const)("a host with Debian %s", { timeout: 3_600_000 }, (release) => {
  let lab: Lab | undefined;
  let host: Machine;
  let eventCount = 0;

  const output = async (command: string) => (await host.must(command)).trim();
  const events = () => host.events.slice(eventCount).filter(({ event }) => /^(RESET|SHUTDOWN|WATCHDOG)$/.test(event));
  const uptime = async () => Number.parseFloat(await host.must("cat /proc/uptime"));
  const guestPid = () => output("cat /run/libvirt/qemu/web1.pid");
  const pauses = () => output("journalctl -b -q -u berth-dead-man | grep -c 'DEADLINE_PASSED.* [1-9] protected'; :");
  const install = (name: string) => `dpkg -i --force-downgrade /var/tmp/${name}.deb`;

  /** Lists the armed devices with their timeouts. */
  const armed = () =>
    output(`for d in /sys/class/watchdog/*; do
      ! grep -qsx active $d/state || echo $(cat $d/identity $d/timeout); done | LC_ALL=C sort`);

  async function executing(): Promise<void> {
    const since = performance.now();
    await expect.poll(() => host.ticks.get("web1")?.at(-1), patience).toBeGreaterThan(since);
  }

  /** Resolves when a device that is no longer fed would have expired. */
  async function outlastDevices(from?: number): Promise<void> {
    const end = (from ?? (await uptime())) + timeoutSeconds;
    await expect.poll(uptime, patience).toBeGreaterThan(end);
    expect(events()).toEqual([]);
  }

  /** Runs an action that must neither pause nor restart the guest, and then expects these devices to be armed. */
  async function undisturbed(action: () => Promise<unknown>, devices: string): Promise<void> {
    const before = [await guestPid(), await pauses()];
    await action();
    await outlastDevices();
    await executing();
    expect([await guestPid(), await pauses(), await armed()]).toEqual([...before, devices]);
  }

  /** Runs an upgrade after which one unit hangs for longer than the devices' timeout, and then fails. */
  async function failUpgrade(unit: string, command: string): Promise<void> {
    const release = await output("readlink /usr/lib/berth/current");
    const dropIn = `/run/systemd/system/${unit}.service.d`;
    const start = `readlink /usr/lib/berth/current | grep -qxF ${release} || ! sleep ${timeoutSeconds}`;
    await host.must(`mkdir -p ${dropIn}; printf '[Service]\\nExecStartPre=sh -c "${start}"\\n' > ${dropIn}/fail.conf`);
    expect((await host.run(command)).out).toContain("was rolled back");
    await host.must(`rm -r ${dropIn}; systemctl daemon-reload`);
  }

  async function configure(): Promise<void> {
    await host.must(
      `printf 'shutdown_timeout: 1\\nrestart_grace: ${graceSeconds}\\npower_up_wait: 0\\n' > /etc/berth/conf.d/test.yaml`,
    );
  }

  /** Waits until the long lease of a restart has given way to the profile's. */
  async function steady(): Promise<void> {
    await executing();
    await expect.poll(async () => (await leaseEnd()) - (await uptime()), patience).toBeLessThanOrEqual(4);
  }

  const leaseEnd = async () =>
    Number(
      await output(
        "cat /run/berth/watchdog-permit /run/berth/watchdog-extension 2> /dev/null | cut -d ' ' -f 3 | sort -n | tail -n 1",
      ),
    ) / 1_000;

  async function powerCycle(): Promise<void> {
    await host.run("systemctl --no-block poweroff").catch(() => {});
    await expect.poll(() => events().length, patience).toBeGreaterThan(0);
    expect(events()).toMatchObject([{ event: "SHUTDOWN", data: { reason: "guest-shutdown" } }]);
    await host.powerOff();
    await host.powerOn();
    eventCount = host.events.length;
    await executing();
  }

  beforeAll(async () => {
    const addFiles = (directory: string) => copyFileSync(packageOf(releases.latest), join(directory, "earlier.deb"));
    lab = new Lab({ guests: ["web1"], addFiles });
    host = await lab.machine("h1", { watchdog: true, memoryMib: 2048 }, release);
    await host.must("cp /var/tmp/ticking.rom /var/lib/libvirt/images/");
  }, 3_600_000);

  afterAll(() => lab?.close(), 30_000);

  beforeEach(({ onTestFailed }) => {
    eventCount = host.events.length;
    onTestFailed(async () => {
      await host.booted(patience.timeout);
      console.log(host.console.slice(-1_000), (await host.run("berth status; journalctl -n 80 -u 'berth-*'")).out);
    });
  });

  afterEach(() => expect(events()).toEqual([]));

  it("runs a guest under release 0.5.0, with no device", async () => {
    await host.must(`${install("earlier")} && cp /var/tmp/promises.cf /etc/berth/policy/`);
    await configure();
    await host.must("berth fleet init");
    await executing();
    expect(await armed()).toBe("");
  });

  describe.each([
    { name: "without a device", earlier: "", current: `${softdog} 3` },
    { name: "with --watchdog", earlier: `${softdog} 5\n${hardware} 5`, current: both },
  ])("that release 0.5.0 has set up $name", ({ earlier, current }) => {
    beforeAll(async () => {
      if (earlier === "") return;
      await host.must("/usr/lib/berth/current/deploy/watchdog.sh install && systemctl restart berth-dead-man");
      await vi.waitFor(async () => expect(await armed()).toBe(earlier), patience);
    }, 1_800_000);

    it("survives upgrades whose dead-man or agent fails", async () => {
      await undisturbed(() => failUpgrade("berth-dead-man", install("berth")), earlier);
      await undisturbed(() => failUpgrade("berth-agent", setUp), earlier);
    });

    it("is guarded after an upgrade, and keeps its profile", async () => {
      await undisturbed(() => host.must(install("berth")), current);
      expect(await host.must("berth status")).toMatch(/profile lan$/m);
    });

    it("goes back and forward with the set-up", async () => {
      await undisturbed(() => host.must(`${setUp} back`), earlier);
      await undisturbed(() => host.must(`${setUp} back`), current);
    });

    it("goes back with the package of 0.5.0", () => undisturbed(() => host.must(install("earlier")), earlier));
  });

  it("is disarmed by a removal that leaves the guest running", async () => {
    await host.must(install("berth"));
    await expect.poll(armed, patience).toBe(both);
    await undisturbed(() => host.must("berth fleet leave --operator test && dpkg -P berth"), "");
    expect(await output("systemctl list-units --no-legend --all 'berth-*'")).toBe("");
  });

  it("gets softdog and its hardware from a plain `fleet init`, and arms neither without a guest", async () => {
    await host.must(`virsh destroy web1; virsh undefine web1; modprobe -r softdog
      rm -r /run/berth-watchdog /etc/systemd/system/berth-dead-man.service.d; ${install("berth")}`);
    await configure();
    const guarded = `guarded by ${softdog} and ${hardware}, with a timeout of 3 s`;
    expect(await host.must("berth fleet init")).toContain(guarded);
    expect((await host.run("berth doctor")).out.replace(/\s+/g, " ")).toContain(guarded);
    await expect.poll(armed, patience).toBe("");
    await host.must(`systemctl kill -s STOP ${daemons.join(" ")}`);
    await outlastDevices(await leaseEnd());
    await host.must(`systemctl kill -s CONT ${daemons.join(" ")}`);
  });

  it("arms them for a guest, and feeds them with real-time priority", async () => {
    await host.must("cp /var/tmp/promises.cf /etc/berth/policy/ && systemctl reload berth-agent");
    await executing();
    expect(await armed()).toBe(both);
    const feeder = "$(systemctl show -P MainPID berth-watchdog)";
    expect(await host.must(`chrt -p ${feeder}; cat /proc/${feeder}/oom_score_adj`)).toMatch(/SCHED_RR.*99\n-1000/s);
  });

  it.each([
    "systemctl restart berth-agent",
    "systemctl restart berth-dead-man",
    "systemctl restart berth-agent berth-dead-man",
    "systemctl kill -s KILL berth-watchdog",
    "! systemctl stop berth-watchdog && ! systemctl restart berth-watchdog",
  ])("pauses nothing on `%s`", (command) => undisturbed(() => host.must(command), both));

  it.each([
    "systemctl stop berth-agent",
    "systemctl stop berth-dead-man",
    "systemctl stop berth-agent; systemctl stop berth-dead-man",
    "systemctl stop berth-dead-man; systemctl stop berth-agent",
    "systemctl stop berth-agent.path berth-agent berth-dead-man; mv /var/lib/berth/fleet.json /root/",
  ])("is not reset by `%s`, and keeps the guest's memory", async (command) => {
    await steady();
    const pid = await guestPid();
    await host.must(command);
    await outlastDevices(await leaseEnd());
    if (command.includes("agent")) expect(await output("virsh domstate web1")).toBe("paused");
    await host.must("mv /root/fleet.json /var/lib/berth/; systemctl start berth-dead-man berth-agent");
    await executing();
    expect(await guestPid()).toBe(pid);
  });

  it("powers off, and is guarded again after the boot", async () => {
    await powerCycle();
    expect(await armed()).toBe(both);
  });

  it("powers off although both daemons have been stopped", async () => {
    await host.must(
      "echo SHUTDOWN_TIMEOUT=1 >> /etc/default/libvirt-guests; systemctl stop berth-agent berth-dead-man",
    );
    await powerCycle();
  });

  it("is reset within softdog's timeout after its lease if both daemons hang", async () => {
    await steady();
    // The machine's clock counts instructions, so only the machine itself can measure the time.
    const printUptime = "while read -r now _ < /proc/uptime; do echo alive $now. > /dev/ttyS0; sleep 0.02; done";
    await host.must(`systemctl service-watchdogs off; sync; systemd-run sh -c '${printUptime}'`);
    await host.must(`systemctl kill -s STOP ${daemons.join(" ")}`);
    const end = await leaseEnd();
    await expect.poll(() => events().map(({ event }) => event), patience).toContain("RESET");
    const lateMs = (Number(host.console.match(/(?<=alive )\d+\.\d\d(?=\.)/g)?.at(-1)) - end) * 1_000;
    process.stdout.write(`${release}: reset ${Math.round(lateMs)} ms after the end of the lease\n`);
    expect(lateMs).toBeLessThanOrEqual(softdogMs);
    expect(lateMs).toBeGreaterThan(softdogMs - 1_000);
    await host.booted();
    await executing();
    eventCount = host.events.length;
  });
});
