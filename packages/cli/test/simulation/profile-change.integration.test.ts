import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished, vi } from "vitest";

const launcher = fileURLToPath(new URL("../../bin/berth.js", import.meta.url));
const waitOptions = { timeout: 60_000, interval: 500 };

interface Status {
  readonly profile: string;
  readonly folder: string;
  readonly hosts: readonly { readonly lease_seconds: number | null; readonly hears: readonly string[] | null }[];
  readonly guests: readonly { readonly states: Readonly<Record<string, string>> }[];
  readonly story: readonly { readonly text: string; readonly at_seconds: number }[];
}

const berth = (...args: readonly string[]) => spawnSync(process.execPath, [launcher, ...args], { encoding: "utf8" });

it("changes the profile of running agents and back again without pausing a guest", async () => {
  const directory = mkdtempSync(join(tmpdir(), "berth-profile-"));
  const sim = (...args: readonly string[]) => berth("sim", ...args, "--dir", join(directory, "fleet"));
  onTestFinished(() => {
    sim("down");
    rmSync(directory, { recursive: true, force: true });
  }, 60_000);
  expect(sim("up", "-n", "3", "--guests", "3", "--profile", "lan", "--detach")).toMatchObject({ status: 0 });
  const status = () => JSON.parse(sim("status", "-o", "json").stdout) as Status;
  const steady = (profile: string, [min, max]: readonly [number, number]) =>
    vi.waitFor(() => {
      const now = status();
      expect(now.profile).toBe(profile);
      expect(now.guests.filter(({ states }) => Object.values(states).includes("running"))).toHaveLength(3);
      for (const { lease_seconds, hears } of now.hosts) {
        expect(lease_seconds).toBeGreaterThan(min);
        expect(lease_seconds).toBeLessThanOrEqual(max);
        expect(hears).toHaveLength(2);
      }
      return now;
    }, waitOptions);
  const before = await steady("lan", [0, 4]);
  const on = (host: string, line: string) =>
    berth(...line.split(" "), "--config", join(before.folder, host, "config.yaml"));

  await vi.waitFor(() => expect(on("h1", "fleet profile standard")).toMatchObject({ status: 0 }), waitOptions);
  await steady("standard", [4, 10]);
  expect(JSON.parse(on("h3", "fleet profile -o json").stdout)).toMatchObject({ profile: "standard" });

  const back = on("h2", "fleet profile lan --operator ann -o json");
  expect(JSON.parse(back.stdout).items).toMatchObject([{ outcome: "done", profile: "lan", previous: "standard" }]);
  const after = await steady("lan", [2, 4]);
  expect(on("h2", "audit").stdout).toMatch(/ann.*change-profile to lan/);

  const sinceSeconds = before.story.at(-1)?.at_seconds ?? 0;
  const since = after.story.filter(({ at_seconds }) => at_seconds > sinceSeconds).map(({ text }) => text);
  expect(since).toContainEqual(expect.stringContaining("configuration 3"));
  expect(since.filter((text) => /^web\d (paused|resumed|killed|is off|runs here)/.test(text))).toEqual([]);
  expect(after.guests).toEqual(before.guests);
}, 300_000);
