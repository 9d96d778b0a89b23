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
const ipmi = (action: string) => ({
  "module/ipmi_watchdog/parameters/action": `${action}\n`,
  "module/ipmi_watchdog/parameters/timeout": "7\n",
});

describe("the time until the reset", () => {
  it.each([
    ["is softdog's timeout", "watchdog1", softdog, 5_000],
    ["is twice the timeout of Intel's timer", "watchdog0", intel, 10_000],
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

  it("is reported if it is unknown for a real device", () => {
    const group = new WatchdogGroup("/dev/null", tree({}));
    group.feed(0);
    expect(group.resetMs()).toBeUndefined();
    expect(group.reason).toContain("it is unknown whether and when /dev/null resets the host");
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
