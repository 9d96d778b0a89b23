/** Measures the memory and CPU time that an idle agent and dead-man use, with many peers and many guests. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { makeFleet } from "@berth/agent/membership/make-fleet";
import { profiles } from "@berth/claims";
import { fleetPolicy } from "../../packages/agent/test/dead-man/fleet-policy.ts";
import type { Target } from "./figures.ts";
import { median } from "./fleet-figures.ts";
import { IdleHost } from "./fleet-idle-host.ts";
import { viewTargetsOf } from "./views.ts";

const bootConcurrency = 3;

/** The more hosts share the machine, the longer each waits for a CPU, so leases must be longer. */
function profileFor(hosts: number) {
  if (hosts > 40) return profiles.wan;
  return hosts > 20 ? profiles.standard : profiles.lan;
}

export interface IdleCase {
  /** Number of peers of each host, which is the fleet size minus one. */
  readonly peers: number;
  readonly guests: number;
}

/** Resource usage of an idle host: medians and maxima over all hosts. Written to the benchmark's JSON output. */
export interface IdleCost extends IdleCase {
  /** The agent's resident memory. */
  readonly memoryMib: number;
  readonly memoryMaxMib: number;
  /** The agent's CPU usage as a fraction of one core (0.02 is 2%). */
  readonly core: number;
  readonly coreMax: number;
  /** The dead-man's resident memory, measured on the one host that runs it. */
  readonly deadManMib: number;
  readonly deadManCore: number;
  /** Combined memory of the agent and the dead-man on that host. Shared pages count once. */
  readonly togetherMib: number;
  /** Time from deploying the policy until every guest runs. */
  readonly settledSeconds: number;
}

/** Measures once every guest runs and CPU usage is steady. The hosts' state and logs remain in `directory`. */
export async function measureIdle(directory: string, size: IdleCase, windowSeconds: number): Promise<IdleCost> {
  await using fleet = await IdleFleet.start(directory, size.peers);
  const settledSeconds = await fleet.promise(size.guests);
  await fleet.untilSteady();
  const agents = await fleet.measure("agent", windowSeconds);
  const deadMen = await fleet.measure("dead-man", windowSeconds);
  return {
    ...size,
    memoryMib: median(agents.memories),
    memoryMaxMib: Math.max(...agents.memories),
    core: median(agents.cores),
    coreMax: Math.max(...agents.cores),
    deadManMib: median(deadMen.memories),
    deadManCore: median(deadMen.cores),
    togetherMib: fleet.combinedMemoryMib,
    settledSeconds,
  };
}

export async function measureStatusRequests(directory: string, size: IdleCase): Promise<readonly Target[]> {
  await using fleet = await IdleFleet.start(directory, size.peers);
  await fleet.promise(size.guests);
  await fleet.untilSteady();
  return await viewTargetsOf(fleet.firstSocket, `${size.peers + 1} real agents and ${size.guests} guests`);
}

export async function measureGrowth(directory: string, { peers, guests }: IdleCase): Promise<readonly Target[]> {
  await using fleet = await IdleFleet.start(directory, peers);
  await fleet.untilSteady();
  const lostBefore = fleet.leasesLost;
  const seconds = await fleet.promise(guests);
  await fleet.untilSteady();
  const size = `${guests} guests on ${peers + 1} agents`;
  const maxLoadRatio = (Math.max(...(await fleet.loads())) * (peers + 1)) / guests;
  return [
    { what: `${size}: time until all run`, limit: 120, seen: seconds, unit: "s" },
    { what: `${size}: leases lost`, limit: 0, seen: fleet.leasesLost - lostBefore, unit: "" },
    { what: `${size}: highest host load relative to the mean`, limit: 1.5, seen: maxLoadRatio, unit: "x" },
  ];
}

class IdleFleet {
  readonly #hosts: IdleHost[] = [];
  readonly #directory: string;
  readonly #runDirectory = mkdtempSync("/dev/shm/berth-bench-idle-");

  private constructor(directory: string) {
    this.#directory = directory;
  }

  static async start(directory: string, peers: number): Promise<IdleFleet> {
    const fleet = new IdleFleet(directory);
    try {
      await fleet.#boot(peers + 1);
    } catch (error) {
      await fleet[Symbol.asyncDispose]();
      throw error;
    }
    return fleet;
  }

  async #boot(count: number): Promise<void> {
    const plans = Array.from({ length: count }, (_, index) => {
      const host = `h${index + 1}`;
      return { host, stateDir: join(this.#directory, host), listen: [`/ip4/127.9.0.${index + 1}/tcp/7946`] };
    });
    for (const { stateDir } of plans) mkdirSync(stateDir);
    await makeFleet(plans, { fleet: "idle", profile: profileFor(count) });
    for (const [index, { stateDir }] of plans.entries()) {
      const init = { stateDir, runFolder: this.#runDirectory, policy: policyOf(0), deadMan: index === 0 };
      this.#hosts.push(await IdleHost.boot(init));
      const areUp = async () => this.#hosts.slice(-bootConcurrency).every((host) => host.hasPolicy);
      if ((index + 1) % bootConcurrency === 0)
        await this.#until(`${index + 1} agents have loaded the policy`, 120_000, areUp);
    }
    await this.#allLinked();
  }

  /** Deploys a policy with this many guests to all hosts at once, and returns the seconds until all guests run. */
  async promise(guests: number): Promise<number> {
    const text = policyOf(guests);
    const began = performance.now();
    for (const host of this.#hosts) host.putPolicy(text);
    await this.#untilAllRun(guests, 600_000);
    return (performance.now() - began) / 1000;
  }

  get leasesLost(): number {
    return this.#hosts.reduce((sum, host) => sum + host.leasesLost, 0);
  }

  loads(): Promise<number[]> {
    return Promise.all(this.#hosts.map((host) => host.runningGuests()));
  }

  async #allLinked(): Promise<void> {
    const { length } = this.#hosts;
    const linked = async () => this.#hosts.every((host) => host.isLeased && host.peersUp === length - 1);
    await this.#until(`${length} agents reach each other`, 600_000, linked, () => "", 1_000);
  }

  async #untilAllRun(guests: number, withinMs: number): Promise<void> {
    let counts: number[] = [];
    const allRun = async () => {
      counts = await this.loads();
      return counts.reduce((sum, count) => sum + count, 0) === guests;
    };
    await this.#until(`${guests} guests run`, withinMs, allRun, () => counts.join(" "), 2_000);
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
    const before = this.#hosts.flatMap((host) => host.usage(daemon)?.cpuSeconds ?? []);
    const fromMs = performance.now();
    while (performance.now() - fromMs < seconds * 1000) await delay(250);
    const elapsedSeconds = (performance.now() - fromMs) / 1000;
    const usages = this.#hosts.flatMap((host) => host.usage(daemon) ?? []);
    return {
      cores: usages.map(({ cpuSeconds }, index) => (cpuSeconds - (before[index] ?? 0)) / elapsedSeconds),
      memories: usages.map(({ memoryMib }) => memoryMib),
    };
  }

  get firstSocket(): string {
    return this.#hosts[0]?.socketPath ?? "";
  }

  get combinedMemoryMib(): number {
    return this.#hosts[0]?.combinedMemoryMib ?? Number.NaN;
  }

  async #until(
    what: string,
    withinMs: number,
    holds: () => Promise<boolean>,
    describe: () => string = () => "",
    everyMs = 500,
  ): Promise<void> {
    const endMs = performance.now() + withinMs;
    while (!(await holds())) {
      for (const { daemons } of this.#hosts) daemons.requireAlive();
      if (performance.now() > endMs) throw new Error(`not within ${withinMs / 1000} s: ${what}: ${describe()}`);
      await delay(everyMs);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#hosts.map((host) => host.stop()));
    rmSync(this.#runDirectory, { recursive: true, force: true });
  }
}

function policyOf(guests: number): string {
  return fleetPolicy(Array.from({ length: guests }, (_, index) => guestLine(index)));
}

function guestLine(index: number) {
  const name = `guest-${index}`;
  const uuid = `be570000-0000-4000-8000-${index.toString(16).padStart(12, "0")}`;
  const xml = `<domain type='test'><name>${name}</name><uuid>${uuid}</uuid><memory unit='KiB'>65536</memory><vcpu>1</vcpu><os><type arch='i686'>hvm</type></os></domain>`;
  return { name, type: "test", state: "running", resources: { env_spec: xml } };
}
