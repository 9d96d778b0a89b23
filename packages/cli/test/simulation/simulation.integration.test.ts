import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { readMarker } from "@berth/sandbox/simulation-directory";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";

const launcher = fileURLToPath(new URL("../../bin/berth.js", import.meta.url));
const directory = mkdtempSync(join(tmpdir(), "berth-simulation-"));
const dir = join(directory, "fleet");
/** Environment variable that every simulation process inherits, so that leftover processes can be found. */
const envMarker = `BERTH_SIMULATION_TEST=${randomUUID()}`;
const env = { ...process.env, BERTH_SIMULATION_TEST: envMarker.split("=")[1] };
/** Generous timeout for steps that take seconds on an idle machine. */
const waitOptions = { timeout: 40_000, interval: 200 };

interface Status {
  readonly hosts: readonly {
    readonly name: string;
    readonly powered: boolean;
    readonly agent: string;
    readonly lease_seconds: number | null;
    readonly hears: readonly string[] | null;
    readonly degraded: readonly string[] | null;
  }[];
  readonly guests: readonly { readonly name: string; readonly states: Readonly<Record<string, string>> }[];
  readonly cuts: readonly { readonly from: string; readonly to: string }[];
  readonly overlap_seconds: number;
  readonly compared_runs: number;
  readonly story: readonly { readonly who: string; readonly text: string; readonly at_seconds: number }[];
}

function sim(...args: readonly string[]): {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
} {
  return spawnSync(process.execPath, [launcher, "sim", ...args, "--dir", dir], { encoding: "utf8", env });
}

/** Returns the current status, and asserts that no guest has ever run on two hosts. */
function status(): Status {
  const now = statusWithOverlap();
  expect(now.overlap_seconds).toBe(0);
  return now;
}

function statusWithOverlap(): Status {
  const { stdout, stderr } = sim("status", "-o", "json");
  expect(stderr).toBe("");
  return JSON.parse(stdout) as Status;
}

function survivors(): readonly string[] {
  return readdirSync("/proc").filter((pid) => {
    if (!/^\d+$/.test(pid) || Number(pid) === process.pid) return false;
    try {
      return readFileSync(`/proc/${pid}/environ`, "latin1").includes(envMarker);
    } catch {
      return false;
    }
  });
}

/** Kills the simulations so that their guardians clean up, and then kills whatever still remains. */
async function endSurvivors(): Promise<void> {
  kill(survivors().filter((pid) => commandOf(pid).includes("\0sim\0up\0")));
  await vi.waitFor(() => expect(survivors()).toEqual([]), { timeout: 10_000 }).catch(() => kill(survivors()));
}

function kill(pids: readonly string[]): void {
  for (const pid of pids) {
    try {
      process.kill(Number(pid), "SIGKILL");
    } catch {
      // The process has already exited.
    }
  }
}

function commandOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "latin1");
  } catch {
    return "";
  }
}

const on = (guest: Status["guests"][number], state: string) =>
  Object.entries(guest.states).flatMap(([host, found]) => (found === state ? [host] : []));
const runningHosts = (now: Status) => now.guests.map((guest) => on(guest, "running"));
const guestsOn = (now: Status, host: string, state = "running") =>
  now.guests.filter(({ states }) => states[host] === state).map(({ name }) => name);
const hostOf = (now: Status, name: string) => now.hosts.find((host) => host.name === name);

function chooseHost(now: Status): {
  readonly host: string;
  readonly others: readonly string[];
  readonly guests: readonly string[];
} {
  const names = now.hosts.map(({ name }) => name);
  const host = names.toSorted((left, right) => guestsOn(now, right).length - guestsOn(now, left).length)[0] ?? "";
  return { host, others: names.filter((name) => name !== host), guests: guestsOn(now, host) };
}

/** Waits until every guest executes on exactly one host, every host has a lease, and no paused copy is left. */
async function settled(): Promise<Status> {
  return await vi.waitFor(() => {
    const now = status();
    expect(runningHosts(now).map((hosts) => hosts.length)).toEqual([1, 1, 1]);
    expect(now.hosts.flatMap(({ name }) => guestsOn(now, name, "paused"))).toEqual([]);
    expect(now.hosts.filter(({ lease_seconds }) => (lease_seconds ?? 0) === 0)).toEqual([]);
    return now;
  }, waitOptions);
}

async function movedFrom(host: string): Promise<Status> {
  return await vi.waitFor(() => {
    const now = status();
    expect(runningHosts(now).map((hosts) => hosts.filter((name) => name !== host).length)).toEqual([1, 1, 1]);
    return now;
  }, waitOptions);
}

afterAll(async () => {
  await endSurvivors();
  rmSync(directory, { recursive: true, force: true });
});

describe("a simulated fleet", () => {
  beforeAll(() => {
    const { status: exit, stdout, stderr } = sim("up", "-n", "3", "--guests", "3", "--profile", "fast", "--detach");
    expect({ exit, stderr }).toMatchObject({ exit: 0 });
    expect(stdout).toMatch(/HOST +AGENT +DEAD-MAN +LEASE +HEARS +web1 +web2 +web3/);
  });
  afterAll(endSurvivors);

  it("rejects unknown hosts, invalid requests and a second simulation in the same directory", () => {
    expect(sim("kill", "h33")).toMatchObject({ status: 4, stderr: expect.stringContaining("Did you mean h3?") });
    expect(sim("partition", "h1|h1,h2").status).toBe(64);
    expect(sim("thaw", "h9").status).toBe(4);
    expect(sim("up")).toMatchObject({ status: 1, stderr: expect.stringContaining("is already running") });
    expect(sim("start", "h1")).toMatchObject({ status: 1, stderr: expect.stringContaining("is already powered on") });
  });

  it("fails over the guests of a host that lost power, and lets the host rejoin", async () => {
    const { host, guests } = chooseHost(await settled());
    expect(sim("kill", host)).toMatchObject({ status: 0, stdout: expect.stringContaining("lost power") });
    const now = await movedFrom(host);
    expect(hostOf(now, host)).toMatchObject({ powered: false, agent: "off", lease_seconds: null });
    for (const guest of guests)
      expect(now.story.map(({ text }) => text)).toContain(`${guest} stopped by the power cut`);
    expect(sim("start", host).status).toBe(0);
    await settled();
  });

  it("pauses the minority's guests, starts them in the majority, and destroys the stale copies after the heal", async () => {
    const { host, others, guests } = chooseHost(await settled());
    expect(sim("partition", `${host}|${others.join(",")}`).status).toBe(0);
    const now = await movedFrom(host);
    expect(now.cuts).toHaveLength(4);
    expect(guestsOn(now, host, "paused")).toEqual(guests);
    expect(hostOf(now, host)).toMatchObject({ lease_seconds: 0, hears: [] });
    expect(sim("heal").status).toBe(0);
    const after = await settled();
    for (const guest of after.guests.filter(({ name }) => guests.includes(name)))
      expect(on(guest, "off")).toContain(host);
    const lines = after.story.map(({ who, text }) => `${who}: ${text}`);
    for (const guest of guests) expect(lines).toContain(`${host}: ${guest} is off here`);
  });

  it("pauses every guest while all hosts are isolated, and resumes each on its host", async () => {
    const before = await settled();
    expect(sim("partition", "h1|h2|h3").status).toBe(0);
    await vi.waitFor(
      () => expect(status().guests.map((guest) => on(guest, "paused").length)).toEqual([1, 1, 1]),
      waitOptions,
    );
    expect(sim("heal").status).toBe(0);
    expect(runningHosts(await settled())).toEqual(runningHosts(before));
  });

  it("pauses a frozen agent's guests before they fail over, and recovers after the thaw", async () => {
    const { host, guests } = chooseHost(await settled());
    expect(sim("freeze", host).status).toBe(0);
    const now = await movedFrom(host);
    expect(hostOf(now, host)?.agent).toBe("frozen");
    expect(guestsOn(now, host, "paused")).toEqual(guests);
    expect(sim("thaw", host).status).toBe(0);
    await settled();
  });

  it("does not move guests when one direction of one link is cut", async () => {
    const before = await settled();
    expect(sim("cut", "h1", "h2", "--one-way")).toMatchObject({ status: 0, stdout: "cut h1 -x> h2\n" });
    await vi.waitFor(() => expect(hostOf(status(), "h2")?.hears).toEqual(["h3"]), waitOptions);
    expect(sim("heal").status).toBe(0);
    await vi.waitFor(() => expect(hostOf(status(), "h2")?.hears?.toSorted()).toEqual(["h1", "h3"]), waitOptions);
    expect(runningHosts(await settled())).toEqual(runningHosts(before));
  });

  it("streams its events to `sim watch`, and leaves nothing behind after `sim down`", async () => {
    const runDirectory = readMarker(dir)?.runFolder ?? "";
    expect(existsSync(runDirectory)).toBe(true);
    const watch = spawn(process.execPath, [launcher, "sim", "watch", "--dir", dir], { env });
    let output = "";
    watch.stdout.on("data", (text) => {
      output += text;
    });
    await vi.waitFor(() => expect(output).toMatch(/\+ *[\d.]+s {2}h\d +web1 runs here now/), waitOptions);
    // Check before the shutdown, after which the status is unavailable.
    expect(statusWithOverlap().compared_runs).toBeGreaterThan(8);
    const [[code]] = await Promise.all([once(watch, "exit"), Promise.resolve(sim("down"))]);
    expect(code).toBe(0);
    await vi.waitFor(() => expect(survivors()).toEqual([]), waitOptions);
    expect(existsSync(runDirectory)).toBe(false);
    expect(sim("status")).toMatchObject({ status: 3, stderr: expect.stringContaining("no simulation is running") });
  });
});

describe("a simulation with the default profile", () => {
  it("resets a host whose agent and dead-man are frozen, and cleans up after being killed", async () => {
    const parent: ChildProcess = spawn(
      process.execPath,
      [launcher, "sim", "up", "-n", "3", "--guests", "3", "--dir", dir],
      { env, stdio: "ignore" },
    );
    await vi.waitFor(() => expect(existsSync(readMarker(dir)?.controlSocket ?? "")).toBe(true), waitOptions);
    const { host, guests } = chooseHost(await settled());
    expect(hostOf(status(), host)?.degraded?.join()).not.toContain("watchdog");
    expect(sim("freeze", host, "--all").status).toBe(0);
    // On a fast machine the host reboots before a failover is allowed, and restarts its guests itself.
    await vi.waitFor(() => {
      const now = status();
      const ends = guests.map((guest) => `${host}: ${guest} stopped by the power cut`);
      expect(now.story.map(({ who, text }) => `${who}: ${text}`)).toEqual(
        expect.arrayContaining([`${host}: the watchdog device resets the host`, ...ends]),
      );
      expect(runningHosts(now).map((hosts) => hosts.length)).toEqual([1, 1, 1]);
    }, waitOptions);
    const runDirectory = readMarker(dir)?.runFolder ?? "";
    expect(survivors().length).toBeGreaterThanOrEqual(6);
    parent.kill("SIGKILL");
    await vi.waitFor(() => expect(survivors()).toEqual([]), waitOptions);
    await vi.waitFor(() => expect(existsSync(runDirectory)).toBe(false), waitOptions);
  });
});
