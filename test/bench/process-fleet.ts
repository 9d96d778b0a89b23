/** Real agents that talk over loopback, with guests on libvirt's test driver. */

import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { type Profile, profiles } from "@berth/claims";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { launcher, launcherIn } from "../support/launcher.ts";
import { ownLoopback } from "../support/loopback.ts";
import { benchGuests, guestPolicy } from "./guest-policy.ts";
import { sum } from "./plateau.ts";
import { ProcessHost } from "./process-host.ts";

const bootConcurrency = 3;

/** The more hosts share the machine, the longer each waits for a CPU, so leases must be longer. */
function profileFor(hosts: number) {
  return hosts > 20 ? profiles.wan : profiles.lan;
}

export interface ProcessFleetOptions {
  /** How many guests already run, spread evenly, and are adopted once they are promised. @default 0 */
  readonly running?: number;
  /** How many of them the first host has instead of its share. */
  readonly onFirst?: number;
  readonly profile?: Profile | undefined;
  /** The checkout whose agents and commands run. @default this one */
  readonly checkout?: string | undefined;
  /** Whether the agents count their function calls. @default false */
  readonly countsCalls?: boolean;
  /** Further keys of each host's configuration. */
  readonly config?: object;
}

export class ProcessFleet {
  readonly hosts: ProcessHost[] = [];
  readonly #directory: string;
  readonly #runDirectory = mkdtempSync("/dev/shm/berth-bench-idle-");
  readonly #launcher: string;

  private constructor(directory: string, checkout: string | undefined) {
    this.#directory = directory;
    this.#launcher = checkout === undefined ? launcher : launcherIn(checkout);
  }

  static async start(directory: string, peers: number, options: ProcessFleetOptions = {}): Promise<ProcessFleet> {
    const fleet = new ProcessFleet(mkdtempSync(join(directory, "fleet-")), options.checkout);
    try {
      await fleet.#boot(peers + 1, options);
    } catch (error) {
      await fleet[Symbol.asyncDispose]();
      throw error;
    }
    return fleet;
  }

  async #boot(count: number, options: ProcessFleetOptions): Promise<void> {
    const { running = 0, profile = profileFor(count), countsCalls = false } = options;
    const { onFirst = Math.ceil(running / count) } = options;
    const guests = benchGuests(this.#directory, running);
    const plans = Array.from({ length: count }, (_, index) => {
      const host = `h${index + 1}`;
      return { host, stateDir: join(this.#directory, host), listen: [`/ip4/${ownLoopback()}/tcp/7946`] };
    });
    for (const { stateDir } of plans) mkdirSync(stateDir);
    await makeFleet(plans, { fleet: "idle", profile });
    for (const [index, { stateDir }] of plans.entries()) {
      const init = {
        stateDir,
        runFolder: this.#runDirectory,
        policy: guestPolicy(this.#directory, 0),
        deadMan: index === 0,
        running: guests.flatMap(({ xml }, number) =>
          (number < onFirst ? 0 : 1 + (number % (count - 1))) === index ? xml : [],
        ),
        launcher: this.#launcher,
        countsCalls,
        config: options.config,
      };
      this.hosts.push(await ProcessHost.boot(init));
      // Handshakes that pile up on two cores time out, and are repeated.
      const areUp = async () => this.hosts.slice(-bootConcurrency).every((host) => host.peersUp === index);
      if ((index + 1) % bootConcurrency === 0) await this.until(`${index + 1} agents reach each other`, 120_000, areUp);
    }
    await this.#allLinked();
  }

  /** Deploys a policy with this many guests to all hosts at once, and returns the seconds until all guests run. */
  async promise(guests: number): Promise<number> {
    const text = guestPolicy(this.#directory, guests);
    const began = performance.now();
    for (const host of this.hosts) host.putPolicy(text);
    await this.untilAllRun(guests, 600_000);
    return (performance.now() - began) / 1000;
  }

  /** Deploys the policy of the running guests to a few hosts at a time, because all at once overwhelm two cores. */
  async adopt(guests: number): Promise<void> {
    const [text, loads] = [guestPolicy(this.#directory, guests), await this.loads()];
    for (let done = 0; done < this.hosts.length; done += bootConcurrency) {
      const upTo = done + bootConcurrency;
      for (const host of this.hosts.slice(done, upTo)) host.putPolicy(text);
      await this.untilRecorded(sum(loads.slice(0, upTo)), this.hosts.slice(0, upTo));
    }
  }

  /** Runs a command on the host that has the fleet key. */
  async berth(...words: readonly string[]): Promise<void> {
    await promisify(execFile)(this.#launcher, [...words, "--config", join(this.#directory, "h1/config.yaml")], {
      maxBuffer: 1 << 26,
    });
  }

  /** Like {@link berth}, but with a terminal, at which commands also preview their effect. */
  async berthAtTerminal(line: string): Promise<void> {
    const command = `${this.#launcher} ${line} --config ${join(this.#directory, "h1/config.yaml")}`;
    await promisify(execFile)("script", ["-qec", command, "/dev/null"]).catch(({ stdout }) => {
      throw new Error(`berth ${line}: ${stdout}`);
    });
  }

  /** Pushes a policy with this many guests, as an operator would. Returns the seconds until the last of them runs. */
  async push(guests: number): Promise<number> {
    const file = join(this.#directory, "promises.cf");
    writeFileSync(file, guestPolicy(this.#directory, guests), { mode: 0o600 });
    const began = performance.now();
    await this.berth("policy", "push", file);
    const runs = async () =>
      (await Promise.all(this.hosts.map((host) => host.isRunning(`guest-${guests - 1}`)))).includes(true);
    await this.until("the new guest runs", 600_000, runs, undefined, 100);
    return (performance.now() - began) / 1000;
  }

  async untilRecorded(guests: number, hosts = this.hosts): Promise<void> {
    const counts = () => hosts.map(({ recordCount }) => recordCount);
    await this.until(
      "every host has every record",
      1_500_000,
      async () => counts().every((count) => count >= guests),
      () => counts().join(" "),
      this.#pollMs,
    );
  }

  /** An adoption ends when the claims name the records, after which the voters' stores no longer change. */
  async untilRecordsNamed(): Promise<void> {
    const store = join(this.#directory, "h1/store");
    const changedMs = (name: string) => statSync(join(store, name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    const isQuiet = async () =>
      readdirSync(store, { recursive: true }).every((name) => changedMs(String(name)) < Date.now() - 5_000);
    await this.until("the claims are settled", 900_000, isQuiet);
  }

  get #pollMs(): number {
    return this.hosts.length > 20 ? 3_000 : 500;
  }

  get leasesLost(): number {
    return sum(this.hosts.map((host) => host.leasesLost));
  }

  loads(): Promise<number[]> {
    return Promise.all(this.hosts.map((host) => host.runningGuests()));
  }

  async #allLinked(): Promise<void> {
    const { length } = this.hosts;
    const linked = async () => this.hosts.every((host) => host.isLeased && host.peersUp === length - 1);
    await this.until(`${length} agents reach each other`, 600_000, linked, () => "", 1_000);
  }

  async untilAllRun(guests: number, withinMs: number): Promise<void> {
    let counts: number[] = [];
    const allRun = async () => {
      counts = await this.loads();
      return sum(counts) === guests;
    };
    await this.until(`${guests} guests run`, withinMs, allRun, () => counts.join(" "), this.#pollMs);
  }

  /** Waits up to a minute until the busiest agent's CPU usage is similar in two consecutive windows. */
  async untilSteady(): Promise<void> {
    let last = Number.POSITIVE_INFINITY;
    for (let round = 0; round < 12; round += 1) {
      const spent = Math.max(...(await this.measure("agent", 5)).cores);
      if (spent > last * 0.67 && spent < last * 1.5) return;
      last = spent;
    }
  }

  /** Measures the daemon on every host: its share of a core over `seconds`, and its memory at the end. */
  async measure(daemon: "agent" | "dead-man", seconds: number) {
    const before = this.hosts.flatMap((host) => host.usage(daemon)?.cpuSeconds ?? []);
    const fromMs = performance.now();
    while (performance.now() - fromMs < seconds * 1000) await delay(250);
    const elapsedSeconds = (performance.now() - fromMs) / 1000;
    const usages = this.hosts.flatMap((host) => host.usage(daemon) ?? []);
    return {
      cores: usages.map(({ cpuSeconds }, index) => (cpuSeconds - (before[index] ?? 0)) / elapsedSeconds),
      memories: usages.map(({ memoryMib }) => memoryMib),
    };
  }

  get firstSocket(): string {
    return this.hosts[0]?.socketPath ?? "";
  }

  get combinedMemoryMib(): number {
    return this.hosts[0]?.combinedMemoryMib ?? Number.NaN;
  }

  async until(
    what: string,
    withinMs: number,
    holds: () => Promise<boolean>,
    describe: () => string = () => "",
    everyMs = 500,
  ): Promise<void> {
    const endMs = performance.now() + withinMs;
    while (!(await holds())) {
      for (const { daemons } of this.hosts) daemons.requireAlive();
      if (performance.now() > endMs) throw new Error(`not within ${withinMs / 1000} s: ${what}: ${describe()}`);
      await delay(everyMs);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.stop()));
    rmSync(this.#runDirectory, { recursive: true, force: true });
  }
}
