/** Three hosts, each a real agent and dead-man of any release, with libp2p and the embedded hypervisor. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { HostDaemons, roles } from "@berth/sandbox/host-daemons";
import { afterAll, expect } from "vitest";
import { fleetPolicy } from "../../packages/agent/test/policy/fleet-policy.ts";
import { ownLoopback } from "./loopback.ts";

export const thisCheckout = fileURLToPath(new URL("../..", import.meta.url));
export const hosts = ["h1", "h2", "h3"] as const;
export const waitOptions = { timeout: 180_000, interval: 500 };

/** The hosts are removed after the file's tests. @param guests sorted by name */
export function embeddedHosts(guests: readonly string[]) {
  const directory = mkdtempSync(join(tmpdir(), "berth-hosts-"));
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
    const { status, stdout, stderr } = spawnSync(command, [...args, "--config", configFile(host)], {
      encoding: "utf8",
    });
    if (status !== 0) throw new Error(`${host}: berth ${args.join(" ")}: ended with ${status}\n${stderr}`);
    return stdout;
  }

  function start(host: string, checkout: string): void {
    releases.set(host, checkout);
    const daemons = new HostDaemons({
      command: ["setpriv", "--pdeathsig", "KILL", "--", join(checkout, "packages/cli/bin/berth.js")],
      directory: stateDir(host),
      configFile: configFile(host),
      // These hosts share one machine, so nothing can reset them. Release 0.5.0 does not know the setting.
      env: { BERTH_WATCHDOG: checkout === thisCheckout ? "none" : "" },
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

  /** Founds the fleet with the release in `checkout`, and waits until all guests run and all hosts vote. */
  async function found(checkout: string, profile: string, settings: object = {}): Promise<void> {
    const addresses = hosts.map((host) => [host, `/ip4/${ownLoopback()}/tcp/7946`] as const);
    for (const [host] of addresses) {
      releases.set(host, checkout);
      mkdirSync(stateDir(host));
      writeFileSync(join(stateDir(host), "embedded-options.json"), JSON.stringify({ journal: true }));
      const policy = join(directory, "promises.cf");
      const resources = { env_cpus: "1", env_memory: "65536" };
      writeFileSync(policy, fleetPolicy(guests.map((name) => ({ name, type: "kvm", state: "create", resources }))));
      const runDir = join(stateDir(host), "run");
      const config = { embedded: true, state_dir: stateDir(host), run_dir: runDir, policy, http_listen: "" };
      writeFileSync(configFile(host), JSON.stringify({ ...config, pass_period: 5, shutdown_timeout: 2, ...settings }));
    }
    const [first, ...others] = addresses;
    const hostArgs = ([host, address]: readonly [string, string]) => ["--host", host, "--listen", address];
    const initArgs = ["fleet", "init", "--profile", profile, "--tokens", "2", ...hostArgs(first ?? ["", ""])];
    const tokens = berth("h1", ...initArgs)
      .trim()
      .split("\n");
    start("h1", checkout);
    for (const [index, other] of others.entries()) {
      berth(other[0], "fleet", "join", tokens[index] ?? "", ...hostArgs(other));
      start(other[0], checkout);
    }
    await allRun();
    // Wait until all three hosts vote. While h1 is the only voter, no guest can be claimed just after its restart.
    for (const host of hosts) {
      const events = () => readFileSync(join(stateDir(host), "events.jsonl"), "utf8");
      await expect.poll(events, waitOptions).toMatch(/with 3 voters[\s\S]*VOTER_ACTIVATED/);
    }
  }

  return { found, start, stop, berth, guestHosts, allRun, releases, stateDir, configFile };
}
