import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../../../test/support/test-directory.ts";
import { findDevices } from "../src/watchdog/watchdog-devices.ts";
import { canBeDisarmed, watchdogResetMs } from "../src/watchdog/watchdog-reset-time.ts";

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

  it("is that of the first device to expire, among those that can be fed", () => {
    const root = tree({ ...intel, ...softdog, watchdog0: "", "watchdog0.d/watchdog1": "" });
    const path = join(root, "watchdog0");
    expect(findDevices(path, { state: "fed", failed: [] }, root).timeoutMs).toBe(5_000);
    expect(findDevices(path, { state: "fed", failed: [1] }, root)).toMatchObject({
      timeoutMs: 10_000,
      problem: expect.stringMatching(/watchdog1 cannot be fed$/),
    });
  });

  it.each([
    ["is IPMI's if opening /dev/watchdog took a reference to that module", 1, 7_000],
    ["is unknown if IPMI's module is loaded, but another driver provides /dev/watchdog", 0, undefined],
  ])("%s", (_, references, expected) => {
    const root = tree({ ...ipmi("reset"), "module/ipmi_watchdog/refcnt": `${references}\n`, watchdog: "" });
    expect(findDevices(join(root, "watchdog"), { state: "fed", failed: [] }, root).timeoutMs).toBe(expected);
  });

  it("is reported if it is unknown", () => {
    const { timeoutMs, problem } = findDevices("/dev/null", undefined, tree({}));
    expect([timeoutMs, problem]).toEqual([undefined, "it is unknown whether and when /dev/null resets the host"]);
  });
});

describe("softdog as the first device", () => {
  function problemBeside(identity: string, configured: string): string | undefined {
    const root = tree({ ...first("Software Watchdog"), "class/watchdog/watchdog1/identity": identity, watchdog0: "" });
    symlinkSync("watchdog0", join(root, "device"));
    return findDevices(join(root, configured), undefined, root).problem;
  }

  it("is reported once hardware appears, if the device is configured by its number", () => {
    expect(problemBeside("iTCO_wdt", "watchdog0")).toMatch(/is softdog.* iTCO_wdt is not fed/);
  });

  it("is not reported if the set-up chose it", () => {
    expect(problemBeside("iTCO_wdt", "device")).toBeUndefined();
  });

  it("is not reported beside Intel AMT's device, which resets nothing", () => {
    expect(problemBeside("iamt_wdt", "watchdog0")).toBeUndefined();
  });
});

it("the set-up's problem is reported with and without a device", () => {
  const root = tree({
    ...softdog,
    watchdog1: "",
    "watchdog1.problem": "IPMI is missing\n",
    "other.problem": "no module\n",
  });
  expect(findDevices(join(root, "watchdog1"), undefined, root)).toMatchObject({
    timeoutMs: 5_000,
    problem: "IPMI is missing",
  });
  expect(findDevices(join(root, "other"), undefined, root)).toEqual({ devices: [], problem: "no module" });
});

it.each([
  [{ "class/watchdog/watchdog0/nowayout": "0\n" }, true],
  [{ "class/watchdog/watchdog0/nowayout": "1\n" }, false],
  [{ "module/ipmi_watchdog/parameters/nowayout": "N\n" }, true],
  [{}, false],
])("a device counts as one that can be disarmed only if sysfs shows it: %j", (files, expected) => {
  expect(canBeDisarmed("/dev/watchdog", tree(files))).toBe(expected);
});
