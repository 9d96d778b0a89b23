/**
 * What Berth costs a host while nothing happens: memory and processor time of agent and dead-man, with many peers and many guests.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { makeFleet } from "@berth/agent/membership/make-fleet";
import { profiles } from "@berth/claims";
import { fleetPolicy } from "../../packages/agent/test/dead-man/fleet-policy.ts";
import type { Target } from "./figures.ts";
import { middle } from "./fleet-figures.ts";
import { IdleHost } from "./fleet-idle-host.ts";
import { viewTargetsOf } from "./views.ts";

/** Hosts that are booted at the same time. */
const hostsAtOnce = 3;

/** The more hosts share one machine, the longer each waits for its turn, and the longer their leases have to be. */
function profileFor(hosts: number) {
  if (hosts > 40) return profiles.wan;
  return hosts > 20 ? profiles.standard : profiles.lan;
}

/** One size of fleet. */
export interface IdleCase {
  /** Hosts beside the one that is looked at. */
  readonly peers: number;
  /** Of the whole fleet. */
  readonly guests: number;
}

/** What one host pays; medians over the hosts, and the dearest one. */
export interface IdleCost extends IdleCase {
  /** Of the agent. */
  readonly memoryMib: number;
  readonly memoryMaxMib: number;
  /** Share of one core, 0.02 for 2 %. Of the agent. */
  readonly core: number;
  readonly coreMax: number;
  /** Of the dead-man, a process of its own; of one host. */
  readonly deadManMib: number;
  readonly deadManCore: number;
  /** Of agent and dead-man of that host, the code that both have in memory counted once. */
  readonly togetherMib: number;
  /** From the first promise of a guest until every guest runs. */
  readonly settledSeconds: number;
}

/**
 * Starts the fleet, waits until every guest runs and nothing moves, and looks at all hosts for `windowSeconds`. The hosts' disks and logs are left
 * in `directory`.
 */
export async function measureIdle(directory: string, one: IdleCase, windowSeconds: number): Promise<IdleCost> {
  await using fleet = await IdleFleet.start(directory, one.peers);
  const settledSeconds = await fleet.promise(one.guests);
  await fleet.untilQuiet();
  const agents = await fleet.watch("agent", windowSeconds);
  const deadMen = await fleet.watch("dead-man", windowSeconds);
  return {
    ...one,
    memoryMib: middle(agents.memories),
    memoryMaxMib: Math.max(...agents.memories),
    core: middle(agents.cores),
    coreMax: Math.max(...agents.cores),
    deadManMib: middle(deadMen.memories),
    deadManCore: middle(deadMen.cores),
    togetherMib: fleet.memoryTogether,
    settledSeconds,
  };
}

/** Starts the same fleet, and asks its first host for status and page. */
export async function measureAsking(directory: string, one: IdleCase): Promise<readonly Target[]> {
  await using fleet = await IdleFleet.start(directory, one.peers);
  await fleet.promise(one.guests);
  await fleet.untilQuiet();
  return await viewTargetsOf(fleet.firstSocket, `${one.peers + 1} real agents and ${one.guests} guests`);
}

/** Starts the same fleet without guests, and promises all of them in one step. */
export async function measureGrowth(directory: string, { peers, guests }: IdleCase): Promise<readonly Target[]> {
  await using fleet = await IdleFleet.start(directory, peers);
  await fleet.untilQuiet();
  const lostBefore = fleet.leasesLost;
  const seconds = await fleet.promise(guests);
  await fleet.untilQuiet();
  const size = `${guests} guests on ${peers + 1} agents`;
  const fullest = (Math.max(...(await fleet.loads())) * (peers + 1)) / guests;
  return [
    { what: `${size}: all run after`, limit: 120, seen: seconds, unit: "s" },
    { what: `${size}: leases lost`, limit: 0, seen: fleet.leasesLost - lostBefore, unit: "" },
    { what: `${size}: fullest host beside the mean`, limit: 1.5, seen: fullest, unit: "x" },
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
      const areUp = async () => this.#hosts.slice(-hostsAtOnce).every((host) => host.hasBegun);
      if ((index + 1) % hostsAtOnce === 0) await this.#until(`${index + 1} agents begin`, 120_000, areUp);
    }
    await this.#allLinked();
  }

  /** Gives all hosts the policy at one moment, and waits until its guests run. @returns how long that took, s */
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

  /** Running guests by host. */
  loads(): Promise<number[]> {
    return Promise.all(this.#hosts.map((host) => host.runningGuests()));
  }

  /** Every agent hears all others. */
  async #allLinked(): Promise<void> {
    const { length } = this.#hosts;
    const linked = async () => this.#hosts.every((host) => host.isLeased && host.peersUp === length - 1);
    await this.#until(`${length} agents hear each other`, 600_000, linked, () => "", 1_000);
  }

  async #untilAllRun(guests: number, withinMs: number): Promise<void> {
    let counts: number[] = [];
    const allRun = async () => {
      counts = await this.loads();
      return counts.reduce((sum, count) => sum + count, 0) === guests;
    };
    await this.#until(`${guests} guests run`, withinMs, allRun, () => counts.join(" "), 2_000);
  }

  /** Quiet is when the dearest agent's last five seconds were not a third dearer than the five before. */
  async untilQuiet(): Promise<void> {
    let last = Number.POSITIVE_INFINITY;
    for (let round = 0; round < 12; round += 1) {
      const spent = Math.max(...(await this.watch("agent", 5)).cores);
      if (spent > last * 0.67 && spent < last * 1.5) return;
      last = spent;
    }
  }

  /** What the same daemon of every host takes of a core in so many seconds, and its memory at their end. */
  async watch(daemon: "agent" | "dead-man", seconds: number) {
    const before = this.#hosts.flatMap((host) => host.use(daemon)?.cpuSeconds ?? []);
    const fromMs = performance.now();
    while (performance.now() - fromMs < seconds * 1000) await delay(250);
    const passed = (performance.now() - fromMs) / 1000;
    const uses = this.#hosts.flatMap((host) => host.use(daemon) ?? []);
    return {
      cores: uses.map(({ cpuSeconds }, index) => (cpuSeconds - (before[index] ?? 0)) / passed),
      memories: uses.map(({ memoryMib }) => memoryMib),
    };
  }

  get firstSocket(): string {
    return this.#hosts[0]?.socketPath ?? "";
  }

  /** Of the one host that has both daemons. */
  get memoryTogether(): number {
    return this.#hosts[0]?.memoryTogether ?? Number.NaN;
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
      for (const { lastWords } of this.#hosts) if (lastWords !== undefined) throw new Error(lastWords);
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
