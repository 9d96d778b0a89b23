import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { WatchdogGroup } from "../src/watchdog/watchdog-group.ts";
import { watchdogResetMs } from "../src/watchdog/watchdog-reset-time.ts";

function tree(files: Record<string, string>): string {
  const root = testDirectory();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

const intel = { "class/watchdog/watchdog0/identity": "iTCO_wdt\n", "class/watchdog/watchdog0/timeout": "5\n" };
const softdog = {
  "class/watchdog/watchdog1/identity": "Software Watchdog\n",
  "class/watchdog/watchdog1/timeout": "5\n",
};
const first = (identity: string) => ({ ...intel, "class/watchdog/watchdog0/identity": `${identity}\n` });
const ipmi = (action: string) => ({
  "module/ipmi_watchdog/parameters/action": `${action}\n`,
  "module/ipmi_watchdog/parameters/timeout": "7\n",
});

describe("the time until the reset", () => {
  it.each([
    ["is softdog's timeout", "watchdog1", softdog, 5_000],
    ["is twice the timeout of Intel's timer", "watchdog0", intel, 10_000],
    ["is twice the timeout of the firmware's timer", "watchdog0", first("wdat_wdt"), 10_000],
    ["is twice the timeout of Arm's generic timer", "watchdog0", first("SBSA Generic Watchdog"), 10_000],
    ["includes the rounding of the i6300ESB's driver", "watchdog0", first("i6300ESB timer"), 5_120],
    ["is IPMI's module parameter", "watchdog", { ...ipmi("reset"), ...softdog }, 7_000],
    ["is not IPMI's if another driver has /dev/watchdog", "watchdog", { ...ipmi("reset"), ...intel }, 10_000],
    ["is unknown if IPMI takes no action", "watchdog", ipmi("none"), undefined],
    ["is unknown for a device that sysfs lacks", "watchdog1", ipmi("reset"), undefined],
  ])("%s", (_, name, files, expected) => {
    expect(watchdogResetMs(name, tree(files))).toBe(expected);
  });

  it("stays that of the open device when the link is changed", () => {
    const root = tree({ ...intel, ...softdog, watchdog0: "", watchdog1: "" });
    const link = join(root, "device");
    symlinkSync("watchdog0", link);
    const group = new WatchdogGroup(link, root);
    group.feed(0);
    rmSync(link);
    symlinkSync("watchdog1", link);
    group.feed(100);
    expect(group.resetMs()).toBe(10_000);
  });

  it("is that of the first device to expire, among those that can be fed", () => {
    const root = tree({ ...intel, ...softdog, watchdog0: "", "watchdog0.d/watchdog1/file": "" });
    const group = new WatchdogGroup(join(root, "watchdog0"), root);
    group.feed(0);
    expect(group.resetMs()).toBe(10_000);
    rmSync(join(root, "watchdog0.d/watchdog1"), { recursive: true });
    writeFileSync(join(root, "watchdog0.d/watchdog1"), "");
    group.feed(1_000);
    expect(group.resetMs()).toBe(5_000);
  });

  it.each([
    ["is IPMI's if opening /dev/watchdog took a reference to that module", 1, 7_000],
    ["is unknown if IPMI's module is loaded, but another driver provides /dev/watchdog", 0, undefined],
  ])("%s", (_, references, expected) => {
    const root = tree({ ...ipmi("reset"), "module/ipmi_watchdog/refcnt": `${references}\n`, watchdog: "" });
    const group = new WatchdogGroup(join(root, "watchdog"), root);
    group.feed(0);
    expect(group.resetMs()).toBe(expected);
  });

  it("is reported if it is unknown for a real device", () => {
    const group = new WatchdogGroup("/dev/null", tree({}));
    group.feed(0);
    expect(group.resetMs()).toBeUndefined();
    expect(group.reason).toContain("it is unknown whether and when /dev/null resets the host");
  });
});

describe("softdog as the first device", () => {
  function reasonBeside(identity: string, configured: string): string {
    const root = tree({ ...first("Software Watchdog"), watchdog0: "" });
    symlinkSync("watchdog0", join(root, "device"));
    const group = new WatchdogGroup(join(root, configured), root);
    group.feed(0);
    expect(group.resetMs()).toBe(5_000);
    expect(group.reason).toBe("");
    mkdirSync(join(root, "class/watchdog/watchdog1"));
    writeFileSync(join(root, "class/watchdog/watchdog1/identity"), `${identity}\n`);
    expect(group.resetMs()).toBe(5_000);
    return group.reason;
  }

  it("is reported once hardware appears, if the device is configured by its number", () => {
    expect(reasonBeside("iTCO_wdt", "watchdog0")).toMatch(
      /is softdog.* does not feed iTCO_wdt: .*watchdog\.sh install/,
    );
  });

  it("is not reported if the set-up chose it", () => {
    expect(reasonBeside("iTCO_wdt", "device")).toBe("");
  });

  it("is not reported beside Intel AMT's device, which resets nothing", () => {
    expect(reasonBeside("iamt_wdt", "watchdog0")).toBe("");
  });
});

describe("a group of watchdog devices", () => {
  it("is fed, starved and disarmed as one", () => {
    const root = tree({ device: "", "device.d/second": "" });
    const group = new WatchdogGroup(join(root, "device"), root);
    group.feed(0);
    expect(group.reason).toBe("");
    group.starve();
    expect(group.state).toBe("stopped");
    group.disarm();
    expect(readFileSync(join(root, "device"), "utf8")).toBe("1V");
    expect(readFileSync(join(root, "device.d/second"), "utf8")).toBe("1V");
  });

  it("reports a failing second device and the set-up's problem, and still counts as fed", () => {
    const root = tree({ device: "", "device.d/second/file": "", "device.problem": "IPMI is missing\n" });
    const group = new WatchdogGroup(join(root, "device"), root);
    group.feed(0);
    expect(group.state).toBe("fed");
    expect(group.reason).toMatch(/second cannot be fed.*; IPMI is missing: .*watchdog\.sh install/);
  });
});
