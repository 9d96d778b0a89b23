/** Checks that the commands report the true state of real agents while hosts are drained, killed and partitioned. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { GuestItem, StatusItem } from "@berth/agent/status/items/status-items";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFailed, vi } from "vitest";
import { launcher } from "../../../test/support/launcher.ts";
import { suiteDirectory } from "../../../test/support/test-directory.ts";
import { type Run, run } from "./support/terminal-double.ts";

const directory = suiteDirectory();
const dir = join(directory, "fleet");
/** Generous timeout for steps that take seconds on an idle machine. */
const waitOptions = { timeout: 40_000, interval: 250 };

function sim(...argv: readonly string[]): void {
  const { status, stderr } = spawnSync(process.execPath, [launcher, "sim", ...argv, "--dir", dir], {
    encoding: "utf8",
  });
  expect(status, stderr).toBe(0);
}

function berth(host: string, line: string): Promise<Run> {
  return run([...line.split(" "), "--config", join(dir, host, "config.yaml")]);
}

async function statusOn(host: string): Promise<StatusItem> {
  return JSON.parse((await berth(host, "status -o json")).stdout).items[0];
}

async function guestsOn(host: string): Promise<readonly GuestItem[]> {
  return JSON.parse((await berth(host, "get guests -o json")).stdout).items;
}

async function locationsOn(host: string): Promise<Record<string, string>> {
  // Just after a migration, a guest has two items, until its source has reported that it is gone.
  const copies = [...Map.groupBy(await guestsOn(host), ({ name }) => name)];
  return Object.fromEntries(
    copies.map(([name, items]) => [name, items.map((each) => `${each.state} ${each.host}`).join()]),
  );
}

/** Waits until every guest runs and all hosts agree on where. */
async function allAgree(): Promise<void> {
  await vi.waitFor(async () => {
    const [first, ...others] = await Promise.all(["h1", "h2", "h3"].map(locationsOn));
    expect(Object.values(first ?? {}).every((location) => /^running h\d$/.test(location))).toBe(true);
    for (const other of others) expect(other).toEqual(first);
    for (const host of ["h1", "h2", "h3"]) expect((await statusOn(host)).peers.up).toBe(2);
  }, waitOptions);
}

beforeAll(() => sim("up", "-n", "3", "--guests", "3", "--profile", "lan", "--detach"), 60_000);
afterAll(() => {
  spawnSync(process.execPath, [launcher, "sim", "down", "--dir", dir]);
}, 30_000);

async function printEvents(): Promise<void> {
  for (const host of ["h1", "h2", "h3"]) console.log(`${host}:\n${(await berth(host, "events")).stdout}`);
}

describe("a real fleet", () => {
  beforeEach(() => onTestFailed(printEvents));

  it("is reported consistently by every host", async () => {
    await allAgree();
    await expect
      .poll(async () => (await berth("h1", "doctor")).stdout, waitOptions)
      .toMatch(/^agent +ok +fleet simulation, 2 of 2 other hosts reachable/m);
    const status = await statusOn("h2");
    expect(status).toMatchObject({
      fleet: "simulation",
      host: "h2",
      peers: { up: 2, total: 2 },
      unheard: [],
      not_kept: [],
    });
    expect(status.lease).toMatchObject({ held: true, voters_needed: 2, voters_total: 3 });
    expect(status.guests).toMatchObject({ by_state: { running: 3 }, duplicates: [], not_running: [] });
  });

  it("releases a guest to the named host, and explains where it runs", async () => {
    const [guest] = await guestsOn("h1");
    const from = guest?.host ?? "";
    const to = from === "h3" ? "h1" : "h3";
    expect(await berth(from, `release ${guest?.name} --to ${to} --wait --timeout 30s`)).toMatchObject({ exitCode: 0 });
    await vi.waitFor(async () => {
      const { stdout } = await berth(from, `explain ${guest?.name}`);
      expect(stdout).toContain(`${guest?.name} does not run on ${from}: ${to} owns it`);
      expect(stdout).toContain(`It runs on ${to}.`);
    }, waitOptions);
    expect((await berth(to, `explain ${guest?.name}`)).stdout).toMatch(
      new RegExp(`^${guest?.name} runs on ${to}\\.\\n`),
    );
    expect((await berth(from, `events ${guest?.name}`)).stdout).toContain("RELEASED");
  });

  it("migrates a guest live, and refuses invalid requests", async () => {
    await allAgree();
    const { name, host: from } = (await guestsOn("h1"))[0] ?? {};
    expect((await berth("h2", `move ${name} --bandwidth fast`)).exitCode).toBe(64);
    expect((await berth("h2", `move ${name} --to ${from}`)).exitCode).toBe(6);
    expect((await berth("h2", `move ${name} --cancel`)).stderr).toContain("is not migrating");
    const [outcome] = JSON.parse((await berth("h2", `move ${name} -o json`)).stdout).items;
    expect(outcome).toMatchObject({ act: "move", outcome: "done", how: "live", from });
    await expect
      .poll(async () => (await berth(outcome.to, `events ${name}`)).stdout, waitOptions)
      .toContain(`migrated live from ${from}`);
  });

  it("keeps a guest when its drain is canceled, and restarts it elsewhere when --boot-after expires", async () => {
    await allAgree();
    const [guest] = await guestsOn("h1");
    const from = guest?.host ?? "";
    const moves = async () => (await berth("h1", "move")).stdout;
    await berth("h1", `drain ${from} --bandwidth 1`);
    await expect.poll(moves).toMatch(/memory +memory \d+% of/);
    await berth("h1", `undrain ${from}`);
    await expect.poll(moves).toMatch(/failed +the migration is no longer needed/);
    await allAgree();
    expect((await guestsOn("h1"))[0]).toMatchObject({ host: from, epoch: guest?.epoch });
    const late = await berth(from, "drain --anyway --bandwidth 1 --boot-after 2s --wait --timeout 30s");
    expect(late).toMatchObject({ exitCode: 0, stderr: expect.stringContaining(`${guest?.name} was shut down`) });
    await berth(from, "undrain");
    await allAgree();
  });

  it("empties a drained host, and reports the drain on other hosts too", async () => {
    expect(await berth("h3", "drain --wait --timeout 30s")).toMatchObject({ exitCode: 0 });
    expect((await guestsOn("h3")).filter(({ here }) => here?.owned === true)).toEqual([]);
    await vi.waitFor(async () => {
      expect((await berth("h1", "get hosts h3")).stdout).toContain("up (draining)");
      expect(Object.values(await locationsOn("h1")).filter((location) => !/^running h[12]$/.test(location))).toEqual(
        [],
      );
    }, waitOptions);
    expect((await berth("h3", "undrain")).exitCode).toBe(0);
    expect((await statusOn("h3")).draining).toBe(false);
  });

  it("rolls a pushed policy out to all hosts, and rolls it back", async () => {
    const site = join(dir, "site.cf");
    writeFileSync(site, `${readFileSync(join(dir, "h1", "policy.cf"), "utf8")}\n# pushed\n`);
    const pushed = await berth("h1", `policy push ${site} --first h2 --wait --operator ann`);
    expect(pushed, pushed.stderr).toMatchObject({ exitCode: 0 });
    await expect
      .poll(async () => (await berth("h2", "policy status")).stdout, waitOptions)
      .toMatch(/^h1 +- +waits .*\nh2 +1 +followed\nh3 +- +waits /m);
    expect(await berth("h1", "policy push --rest --wait --operator ann")).toMatchObject({ exitCode: 0 });
    const { policy } = await statusOn("h3");
    expect(policy.files[0]).toMatch(/pushed-policy.*site\.cf$/);
    expect(await berth("h1", "policy rollback --wait --operator ann")).toMatchObject({ exitCode: 0 });
    await expect
      .poll(async () => (await berth("h3", "policy status --detailed-exitcode")).exitCode, waitOptions)
      .toBe(0);
    expect((await berth("h2", "policy push --operator ann")).exitCode).toBe(5);
  });

  it("refuses confirm-dead for a reachable host, and fails over after a power cut", async () => {
    expect((await berth("h1", "confirm-dead h2 --i-have-fenced h2 --operator ann")).exitCode).toBe(6);
    sim("kill", "h2");
    await vi.waitFor(async () => {
      const hosts = await berth("h1", "get hosts h2");
      expect(hosts.stdout).toMatch(/unknown \(h2 unreachable \d+s\)/);
    }, waitOptions);
    await vi.waitFor(async () => {
      expect(Object.values(await locationsOn("h1")).filter((location) => !/^running h[13]$/.test(location))).toEqual(
        [],
      );
    }, waitOptions);
    expect((await berth("h1", "peers h2 --no-headers")).stdout).toMatch(/^h2 +voter +unheard/);
    sim("start", "h2");
    await vi.waitFor(async () => expect((await statusOn("h1")).peers.up).toBe(2), waitOptions);
  });

  it("shows a partitioned host its own guests as paused and the others as unknown", async () => {
    // h2 has just rebooted. Until it learns of the failover, it believes that it still owns its former guests.
    await allAgree();
    const victim = (await guestsOn("h1"))[0]?.host ?? "h1";
    const rest = ["h1", "h2", "h3"].filter((host) => host !== victim);
    sim("partition", `${victim}|${rest.join(",")}`);
    await vi.waitFor(async () => {
      const status = await statusOn(victim);
      expect(status.lease.held).toBe(false);
      expect(status.unheard.map(({ host }) => host)).toEqual(rest);
      expect(status.guests.by_state).toMatchObject({ paused: expect.any(Number) });
      expect(status.guests.by_state.running).toBeUndefined();
    }, waitOptions);
    expect((await berth(victim, "status")).stdout).toContain("\nNo lease\n");
    sim("heal");
    await vi.waitFor(async () => expect((await statusOn(victim)).guests.by_state).toEqual({ running: 3 }), waitOptions);
  });
});
