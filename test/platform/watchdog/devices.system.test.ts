// @module-tag exclusive
import { softdogMs } from "@berth/claims";
import { describe, expect, it } from "vitest";
import { bootMachine } from "./machine.ts";

const timeout = 600_000;
const softdogSeconds = softdogMs / 1000;
const hardwareSeconds = 5;
const softdog = "Software Watchdog";
const esb = "i6300ESB timer";
const loadIntel = "modprobe -a lpc_ich iTCO_wdt";
const loadIpmi = "modprobe -a ipmi_si ipmi_watchdog";
/** Removes what a boot would: the drivers and the links. */
const forgetBoot = "modprobe -ra softdog i6300esb iTCO_wdt lpc_ich ipmi_watchdog ipmi_si && rm -rf /run/*";
/** Leaves the configuration of release 0.4.0, and runs the command of its unit. */
const setUpByNumber =
  "mkdir -p /etc/berth/conf.d && echo 'watchdog: /dev/watchdog0' > /etc/berth/conf.d/watchdog.yaml && watchdog.sh prepare";
const startDeadMan = "start_feeder $(configured) && echo $feeder > /run/dead-man.pid";
const configureSoftdog = (options: string) =>
  `mkdir -p /etc/modprobe.d && echo options softdog ${options} > /etc/modprobe.d/softdog.conf`;

describe("the reset", { timeout }, () => {
  it.each([
    { name: "softdog", load: "true", atBoot: "true", fed: [softdog] },
    { name: "Intel's timer", load: loadIntel, atBoot: "sleep 3; modprobe lpc_ich", fed: [softdog, "iTCO_wdt"] },
    { name: "IPMI", load: loadIpmi, atBoot: "true", fed: ["/dev/watchdog"] },
    { name: "i6300ESB", load: `${loadIntel} i6300esb`, atBoot: "sleep 3; modprobe i6300esb", fed: [softdog, esb] },
  ])("comes within the stated time with $name, whose driver loads late", async ({ name, load, atBoot, fed }) => {
    const { run, secondsUntilReset } = await bootMachine();
    const allowedSeconds = fed.includes(softdog) ? softdogSeconds : hardwareSeconds;
    expect(await run(`${load} && watchdog.sh install`)).toContain(`resets this host within ${allowedSeconds} s`);
    expect(await run("identities")).toBe(fed.join("\n"));
    await run(forgetBoot);
    expect(await run(`(${atBoot}) & before_start && identities`)).toBe(fed.join("\n"));
    const seconds = await secondsUntilReset();
    process.stdout.write(`${name}: ${seconds} s\n`);
    expect(seconds).toBeLessThanOrEqual(allowedSeconds);
    expect(seconds).toBeGreaterThan(allowedSeconds - 0.5);
  });

  it("takes up to twice the timeout with Intel's timer alone, and the set-up warns of that", async () => {
    const { run, secondsUntilReset } = await bootMachine();
    expect(await run("rm /lib/modules/*/softdog.ko* && watchdog.sh install", "1")).toContain("softdog cannot be used");
    expect(await run(`${loadIntel} && watchdog.sh install`)).toMatch(/iTCO_wdt .* within 10 s.*\nwarning: /);
    const seconds = await secondsUntilReset();
    process.stdout.write(`Intel's timer alone: ${seconds} s\n`);
    expect(seconds).toBeLessThanOrEqual(10);
    expect(seconds).toBeGreaterThan(hardwareSeconds);
  });

  it("takes slightly longer than the timeout with the i6300ESB alone, and the set-up warns of that", async () => {
    const { run, secondsUntilReset } = await bootMachine();
    const text = await run("rm /lib/modules/*/softdog.ko* && modprobe i6300esb && watchdog.sh install");
    expect(text).toMatch(/i6300ESB .* within 5\.12 s.*\nwarning: /);
    const seconds = await secondsUntilReset();
    process.stdout.write(`i6300ESB alone: ${seconds} s\n`);
    expect(seconds).toBeLessThanOrEqual(5.12);
    expect(seconds).toBeGreaterThan(hardwareSeconds);
  });

  it("comes in time although softdog was loaded with soft_noboot", async () => {
    const { run, secondsUntilReset } = await bootMachine();
    await run(`modprobe softdog soft_noboot=1 && watchdog.sh install && ${forgetBoot}`);
    // This time only the module's configuration shows the option, and an earlier dead-man has left the device armed.
    await run(
      `before_start && rmmod softdog && ${configureSoftdog("soft_noboot=1")} && modprobe softdog soft_margin=5`,
    );
    await run(
      "dmesg -c > /dev/null && printf 1 > $(configured) && before_start && [ ! -e $(configured).problem ] && printf V > $(configured)",
    );
    expect(await secondsUntilReset()).toBeLessThanOrEqual(softdogSeconds);
  });
});

describe("the default", { timeout }, () => {
  const isLoaded = "[ -e /sys/module/softdog ]";

  it("is softdog with free hardware, is found again after a boot, and needs no configuration", async () => {
    const { run, secondsUntilReset } = await bootMachine();
    expect(await run("modprobe i6300esb && watchdog.sh choose && identities")).toBe(`${softdog}\n${esb}`);
    await run("[ ! -e /etc/berth/conf.d ] && [ ! -e /etc/systemd ]");
    expect(await run(`${forgetBoot} && watchdog.sh start && identities`)).toBe(`${softdog}\n${esb}`);
    expect(await run("cat /sys/class/watchdog/*/state /sys/class/watchdog/*/timeout | xargs")).toBe(
      "inactive inactive 5 3",
    );
    expect(await secondsUntilReset()).toBeLessThanOrEqual(softdogSeconds);
  });

  it("leaves out IPMI, hardware that cannot be disarmed, and another program's device", async () => {
    const { run } = await bootMachine();
    await run(`${loadIpmi} && modprobe i6300esb heartbeat=5 nowayout=1 && ${loadIntel} && start_feeder /dev/watchdog2`);
    expect(await run("watchdog.sh choose")).toMatch(
      /IPMI .*--watchdog.*i6300ESB .*nowayout.*iTCO_wdt .*another program/s,
    );
    expect(await run("identities")).toBe(softdog);
  });

  it("is softdog alone on an upgraded host, also if the module was loaded with another timeout", async () => {
    const { run } = await bootMachine();
    expect(await run("modprobe -a softdog i6300esb && watchdog.sh start && identities")).toBe(softdog);
    expect(await run("cat /sys/class/watchdog/watchdog0/timeout")).toBe("3");
  });

  it("is no device if another program holds softdog or the module is missing", async () => {
    const { run } = await bootMachine();
    const outcome = "watchdog.sh choose && watchdog.sh start 2> /dev/null && identities && cat $(configured).problem";
    await run("modprobe softdog && start_feeder /dev/watchdog && modprobe i6300esb");
    expect(await run(outcome)).toMatch(/^softdog cannot be used, because another program feeds it/);
    await run("stop_feeder; printf V > /dev/watchdog; rmmod softdog && rm /lib/modules/*/softdog.ko*");
    expect(await run(outcome)).toMatch(/^softdog cannot be used, because its driver provides no device$/m);
    expect(await run("identities")).toBe("");
  });

  it("loads nothing in a container, with `watchdog: none`, or on a witness", async () => {
    const { run } = await bootMachine();
    const both = `watchdog.sh choose && watchdog.sh start && ! ${isLoaded}`;
    await run(`touch /.container && ${both} && rm /.container`);
    await run(`mkdir -p /etc/berth /var/lib/berth && echo 'watchdog: "none" # accepted' > /etc/berth/config.yaml`);
    await run(`${both} && watchdog.sh prepare && ! ${isLoaded} && rm /etc/berth/config.yaml`);
    await run(`echo '  "hypervisor": false,' > /var/lib/berth/fleet.json && watchdog.sh start && ! ${isLoaded}`);
  });

  it("keeps a configured device, and disarms it only if release 0.5.0 has left it armed", async () => {
    const { run } = await bootMachine();
    const restart = "printf 1 > /dev/watchdog && watchdog.sh start && cat /sys/class/watchdog/watchdog0/state";
    await run(
      "modprobe i6300esb && mkdir -p /etc/berth /run/berth && echo watchdog: /dev/watchdog > /etc/berth/config.yaml",
    );
    expect(await run(`${restart} && ! ${isLoaded}`)).toBe("inactive");
    expect(await run(`touch /run/berth/watchdog-permit && ${restart}`)).toBe("active");
  });
});

describe("the set-up", { timeout }, () => {
  it("passes over each unsuitable device, says why, and succeeds", async () => {
    const { run } = await bootMachine();
    await run("modprobe ipmi_si && modprobe ipmi_watchdog action=none");
    // QEMU has no Intel AMT. This device is also fixed at 120 s.
    await run("modprobe i6300esb heartbeat=120 nowayout=1");
    await run(`${loadIntel} && start_feeder /dev/watchdog2`);
    const text = await run("watchdog.sh install");
    expect(text).toMatch(/IPMI .*action=none/);
    expect(text).toMatch(/i6300ESB .*120 s cannot be set/);
    expect(text).toMatch(/iTCO_wdt .*another program feeds it/);
    expect(await run("identities")).toBe(softdog);
    expect(await run("cat /sys/class/watchdog/watchdog1/state")).toBe("inactive");
  });

  it("leaves a first device disarmed whose driver refuses the timeout, as Intel AMT's does", async () => {
    const { run } = await bootMachine();
    // No driver of this machine has AMT's minimum, so wdctl asks for a timeout above the i6300ESB's maximum.
    const wdctl = String.raw`#!/bin/sh\nexec /wdctl --settimeout 9999 $3\n`;
    await run(`mv /bin/wdctl / && printf '${wdctl}' > /bin/wdctl && chmod +x /bin/wdctl`);
    expect(await run("modprobe i6300esb heartbeat=120 && watchdog.sh install")).toMatch(/120 s cannot be set/);
    expect(await run("sleep 150; identities")).toBe(softdog);
    expect(await run("cat /sys/class/watchdog/watchdog0/state")).toBe("inactive");
  });

  it("refuses a softdog that would first shut the kernel down", async () => {
    const { run } = await bootMachine();
    const text = await run(`${configureSoftdog("soft_reboot_cmd=recovery")} && watchdog.sh install`, "1");
    expect(text).toMatch(/softdog cannot be used, because .*soft_reboot_cmd/);
  });

  it("reports a softdog of release 0.4.0 that never resets the host, and leaves it unchanged", async () => {
    const { run } = await bootMachine();
    await run(`${configureSoftdog("soft_noboot=1")} && ${setUpByNumber} && ${startDeadMan}`);
    expect(await run("cat $(configured).problem")).toMatch(/softdog does not reset the host .*soft_noboot/);
    expect(await run("watchdog.sh install", "1")).toContain("drain this host first");
    expect(await run("stop_feeder; sleep 30; watchdog.sh install")).toContain(`within ${softdogSeconds} s`);
  });

  it("finds its device under another number, and falls back to softdog once it is gone", async () => {
    const { run } = await bootMachine();
    await run(`modprobe i6300esb && watchdog.sh install && ${forgetBoot}`);
    expect(await run("modprobe softdog && before_start && identities")).toBe(`${softdog}\n${esb}`);
    await run(`${forgetBoot} && rm /lib/modules/*/i6300esb.ko* && before_start`);
    expect(await run("identities")).toBe(softdog);
    expect(await run("cat $(configured).problem")).toContain(`${esb} cannot be used`);
    // Waiting for the driver again would outlast the armed softdog.
    await run(`${startDeadMan}; stop_feeder; before_start && ${startDeadMan}`);
  });

  it("keeps the device of release 0.4.0 until it is run again, and then switches without a reset", async () => {
    const { run } = await bootMachine();
    expect(await run(`${loadIntel} && ${setUpByNumber} && cat /sys/class/watchdog/*/timeout`)).toBe("5");
    const text = await run(`${startDeadMan} && watchdog.sh install`);
    expect(text).toMatch(/Software Watchdog .* 3 s.*\n.*iTCO_wdt .* 10 s/);
    expect(text).toContain("systemctl restart berth-dead-man");
    // As after a downgrade, this release's script is gone, and only the configured device is fed.
    await run(`rm /bin/watchdog.sh; stop_feeder; before_start && ${startDeadMan} && sleep 30`);
    expect(await run("identities")).toBe(`${softdog}\niTCO_wdt`);
  });

  it("keeps a former device linked if it cannot be disarmed", async () => {
    const { run } = await bootMachine();
    await run(`modprobe lpc_ich && modprobe iTCO_wdt heartbeat=5 nowayout=1 && ${setUpByNumber} && ${startDeadMan}`);
    await run("watchdog.sh install; stop_feeder; before_start && start_feeder /dev/watchdog0");
    expect(await run("identities")).toBe(`${softdog}\niTCO_wdt`);
  });
});
