/**
 * A fleet is upgraded one host at a time and may run mixed releases for days. Each host here is a real agent and
 * dead-man with libp2p and the embedded hypervisor. The released version bootstraps the fleet.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { agentClient } from "@berth/agent/api/client";
import { executionIntervals, executionOverlaps, monotonicMs, readExecutions } from "@berth/drivers/embedded/index";
import { HostDaemons, roles } from "@berth/sandbox/host-daemons";
import { afterAll, expect, it } from "vitest";
import { fleetPolicy } from "../../../packages/agent/test/dead-man/fleet-policy.ts";
import { ownLoopback } from "../../support/loopback.ts";
import { releasedCheckout as old } from "../../support/released-checkout.ts";

const thisCheckout = fileURLToPath(new URL("../../..", import.meta.url));
const hosts = ["h1", "h2", "h3"] as const;
const guests = ["web1", "web2", "web3"];
const waitOptions = { timeout: 180_000, interval: 500 };
const directory = mkdtempSync(join(tmpdir(), "berth-mixed-"));
const running = new Map<string, HostDaemons>();
const releases = new Map<string, string>();

afterAll(async () => {
  for (const host of hosts) await stop(host);
  rmSync(directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
}, 60_000);

const stateDir = (host: string) => join(directory, host);
const configFile = (host: string) => join(directory, `${host}.yaml`);

function berth(host: string, ...args: readonly string[]): string {
  const command = join(releases.get(host) ?? "", "packages/cli/bin/berth.js");
  const { status, stdout, stderr } = spawnSync(command, [...args, "--config", configFile(host)], { encoding: "utf8" });
  if (status !== 0) throw new Error(`${host}: berth ${args.join(" ")}: ended with ${status}\n${stderr}`);
  return stdout;
}

function start(host: string, checkout: string): void {
  releases.set(host, checkout);
  const daemons = new HostDaemons({
    command: ["setpriv", "--pdeathsig", "KILL", "--", join(checkout, "packages/cli/bin/berth.js")],
    directory: stateDir(host),
    configFile: configFile(host),
  });
  running.set(host, daemons);
  daemons.start("dead-man");
  daemons.start("agent");
}

/** Stops the agent and then the dead-man, as an upgrade does. */
async function stop(host: string): Promise<void> {
  for (const role of roles) await running.get(host)?.end(role, "SIGTERM");
}

/** Returns the host of each running guest as reported by `seenBy`. Empty while that agent does not respond. */
function guestHosts(seenBy: string): ReadonlyMap<string, string> {
  try {
    const { items } = JSON.parse(berth(seenBy, "get", "guests", "-o", "json")) as {
      items: { name: string; state: string; host: string | null }[];
    };
    return new Map(items.filter(({ state }) => state === "running").map(({ name, host }) => [name, host ?? ""]));
  } catch {
    return new Map();
  }
}

const allRun = async () => {
  for (const host of hosts) await expect.poll(() => [...guestHosts(host).keys()].sort(), waitOptions).toEqual(guests);
};

function overlapMs(): number {
  const intervals = hosts.flatMap((host) =>
    executionIntervals(host, readExecutions(join(stateDir(host), "embedded.json")).entries),
  );
  expect(intervals.length).toBeGreaterThanOrEqual(guests.length);
  return Math.max(0, ...executionOverlaps(intervals, monotonicMs()).map(({ durationMs }) => durationMs));
}

/**
 * Tests holds after `host` was upgraded. With one upgraded host, no majority supports holds. With two, the third must
 * be excluded with `--without`, and must receive no message that it cannot parse.
 */
async function checkHolds(host: string): Promise<void> {
  const hold = (...args: string[]) => berth(host, "hold", ...args);
  if (host === "h1")
    return expect(() => hold("--for", "1h")).toThrow(/ended with 6\n.*no quorum.*h2 does not support holds/);
  if (host === "h2")
    expect(() => hold("--for", "1h")).toThrow(/ended with 6\n.*the release on h3 does not support holds/);
  hold("--for", "1h", ...(host === "h2" ? ["--without", "h3"] : []));
  hold("--end");
  const { counters } = await agentClient({ socketPath: join(stateDir("h3"), "run/agent.sock") }).snapshot();
  expect(counters.malformed).toBe(0);
}

/** Tests commands that the old release lacks, with h1 upgraded and web1 running on h2, which is not. */
function checkUnsupportedCommands(): void {
  expect(() => berth("h1", "stop", "web1")).toThrow(/ended with 6\n.*the release on h2.* does not support stops/);
  for (const line of ["reboot web1", "console web1", "cordon h2 --anyway"])
    expect(() => berth("h1", ...line.split(" "))).toThrow(/ended with 1\n.* h2 is too old/);
}

it("upgrades a fleet from the released version host by host, moves guests in both directions, and never runs one twice", async () => {
  const addresses = hosts.map((host) => [host, `/ip4/${ownLoopback()}/tcp/7946`] as const);
  for (const [host] of addresses) {
    releases.set(host, old);
    mkdirSync(stateDir(host));
    writeFileSync(join(stateDir(host), "embedded-options.json"), JSON.stringify({ journal: true }));
    const policy = join(directory, "promises.cf");
    const resources = { env_cpus: "1", env_memory: "65536" };
    writeFileSync(policy, fleetPolicy(guests.map((name) => ({ name, type: "kvm", state: "create", resources }))));
    const runDir = join(stateDir(host), "run");
    const config = { embedded: true, state_dir: stateDir(host), run_dir: runDir, policy, http_listen: "" };
    writeFileSync(configFile(host), JSON.stringify({ ...config, pass_period: 5, shutdown_timeout: 2 }));
  }
  const [first, ...others] = addresses;
  const hostArgs = ([host, address]: readonly [string, string]) => ["--host", host, "--listen", address];
  const initArgs = ["fleet", "init", "--profile", "standard", "--tokens", "2", ...hostArgs(first ?? ["", ""])];
  const tokens = berth("h1", ...initArgs)
    .trim()
    .split("\n");
  start("h1", old);
  for (const [index, other] of others.entries()) {
    berth(other[0], "fleet", "join", tokens[index] ?? "", ...hostArgs(other));
    start(other[0], old);
  }
  await allRun();
  // Wait until all three hosts vote. While h1 is the only voter, no guest can be claimed just after its restart.
  for (const host of hosts) {
    const events = () => readFileSync(join(stateDir(host), "events.jsonl"), "utf8");
    await expect.poll(events, waitOptions).toMatch(/with 3 voters[\s\S]*VOTER_ACTIVATED/);
  }

  for (const host of hosts) {
    await stop(host);
    start(host, thisCheckout);
    await allRun();
    // Move a guest from the upgraded host to the next host, and back.
    const next = hosts[(hosts.indexOf(host) + 1) % hosts.length] ?? "h1";
    for (const [guest, to] of [
      ["web1", next],
      ["web1", host],
    ] as const) {
      if (to === "h1" && host === "h1") checkUnsupportedCommands();
      if (guestHosts(host).get(guest) === to) continue;
      const isLive = [guestHosts(host).get(guest) ?? "", to].every((end) => releases.get(end) === thisCheckout);
      const move = (...more: string[]) => berth(host, "move", guest, "--to", to, ...more);
      await expect
        .poll(() => move("--dry-run"), waitOptions)
        .toMatch(isLive ? / live +64MiB/ : / boot .* upgrade Berth/);
      move("--boot", "--timeout", "2m");
      await expect.poll(() => guestHosts(host).get(guest), waitOptions).toBe(to);
    }
    await checkHolds(host);
    const versions = berth(host, "get", "hosts", "-o", "json").match(/"release": "[^"]*"/g) ?? [];
    expect(versions.length).toBe(hosts.length);
  }
  expect(overlapMs()).toBe(0);
}, 900_000);
