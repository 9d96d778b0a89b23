/**
 * One host of a large fleet: a libvirtd with the test driver and `berth agent`, as separate processes. The guests
 * are fake, because a thousand QEMU processes would dominate the measurement. Fake guests have no process, so a
 * dead-man whose host loses its lease during startup would try to kill them forever. Only one host therefore runs a
 * real dead-man, to measure its cost, and the others run a fake heartbeat.
 */
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { agentClient } from "@berth/agent/api/client";
import { HostDaemons, type Role, roles } from "@berth/sandbox/host-daemons";
import { type Connection, connect } from "node-libvirt";
import { DeadManDouble } from "../../packages/agent/test/daemon/dead-man-double.ts";
import { definitionsPath } from "../../packages/fleet/src/store/definitions-path.ts";
import { type PrivateLibvirtd, startTestDriverLibvirtd } from "../support/libvirtd.ts";
import type { Calls } from "./call-counter.ts";
import { memoryMib, timesOf } from "./usage.ts";

export interface ProcessUsage {
  /** User plus system time since the process started, including its children. */
  readonly cpuSeconds: number;
  readonly memoryMib: number;
}

/** What an agent has done since it started. */
export interface HostWork {
  /** The PREPAREs that it has sent to each other voter, on average. */
  readonly prepares: number;
  readonly ballots: number;
  readonly resent: number;
  readonly expired: number;
  /** The commits of its store, each of which takes one sync. */
  readonly syncs: number;
}

export interface ProcessHostInit {
  readonly stateDir: string;
  /** Must be on tmpfs, as on a real host, because the dead-man writes to it several times a second. */
  readonly runFolder: string;
  readonly policy: string;
  readonly deadMan: boolean;
  /** The definitions of guests that already run when the agent starts. */
  readonly running: readonly string[];
  /** The `berth` command. */
  readonly launcher: string;
  /** Whether {@link ProcessHost.takeCalls} works. Counting slows the agent. */
  readonly countsCalls: boolean;
  readonly config?: object | undefined;
}

const callProbe = new URL("./call-probe.ts", import.meta.url).href;

export class ProcessHost {
  readonly socketPath: string;
  readonly daemons: HostDaemons;
  readonly stateDir: string;
  readonly #policy: string;
  readonly #libvirtd: PrivateLibvirtd;
  /** The test driver's state lasts while one connection is open. */
  readonly #connection: Connection;
  readonly #heartbeat: DeadManDouble;

  private constructor(
    { stateDir, launcher, countsCalls }: ProcessHostInit,
    runDir: string,
    libvirtd: PrivateLibvirtd,
    connection: Connection,
  ) {
    this.stateDir = stateDir;

    this.daemons = new HostDaemons({
      // The parent-death signal kills the daemon however the benchmark exits.
      command: ["setpriv", "--pdeathsig", "KILL", launcher],
      directory: stateDir,
      // The guests get state records and readiness checks, as real ones do.
      env: {
        BERTH_TEST_RECORDS: "yes",
        BERTH_WATCHDOG: "none",
        ...(countsCalls && { NODE_OPTIONS: `--import=${callProbe}` }),
      },
      ipc: countsCalls,
      configFile: join(stateDir, "config.yaml"),
    });
    this.#policy = join(stateDir, "promises.cf");
    this.socketPath = join(runDir, "agent.sock");
    this.#heartbeat = new DeadManDouble(runDir);
    this.#libvirtd = libvirtd;
    this.#connection = connection;
  }

  static async boot(init: ProcessHostInit): Promise<ProcessHost> {
    const { stateDir, runFolder, policy, deadMan } = init;
    const libvirtd = await startTestDriverLibvirtd({ hostname: basename(stateDir) });
    const connection = await connect(libvirtd.testUri());
    // Remove the test driver's built-in guest. It has the same UUID on every host and would count as a duplicate.
    for (const domain of await connection.domains.list()) {
      await connection.domains.destroy(domain);
      await connection.domains.undefine(domain);
    }
    for (const xml of init.running) await connection.domains.create(await connection.domains.define(xml));
    const runDir = join(runFolder, basename(stateDir));
    mkdirSync(runDir);
    const host = new ProcessHost(init, runDir, libvirtd, connection);
    host.putPolicy(policy);
    // The dead-man watches the hypervisor of `kvm`.
    const uris = { test: libvirtd.testUri(), kvm: libvirtd.testUri() };
    const config = {
      uris,
      state_dir: stateDir,
      run_dir: runDir,
      policy: host.#policy,
      http_listen: "",
      power_up_wait: 0,
      ...init.config,
    };
    writeFileSync(join(stateDir, "config.yaml"), JSON.stringify(config), { mode: 0o600 });
    if (deadMan) host.daemons.start("dead-man");
    else host.#heartbeat.start();
    host.daemons.start("agent");
    return host;
  }

  putPolicy(text: string): void {
    writeFileSync(`${this.#policy}.new`, text, { mode: 0o600 });
    renameSync(`${this.#policy}.new`, this.#policy);
  }

  get isLeased(): boolean {
    return this.#count("LEASE_HELD") > this.leasesLost;
  }

  get peersUp(): number {
    return this.#count("PEER_UP") - this.#count("PEER_DOWN");
  }

  /** Queries libvirt rather than the agent, so that it adds no load to the agent. */
  async runningGuests(): Promise<number> {
    return (await this.#connection.domains.list({ running: true })).length;
  }

  async isRunning(guest: string): Promise<boolean> {
    return (await this.#connection.domains.list({ running: true })).some(({ name }) => name === guest);
  }

  get recordCount(): number {
    return readdirSync(definitionsPath(this.stateDir)).filter((name) => name.endsWith(".definition")).length;
  }

  async work(): Promise<HostWork> {
    const { self, counters, claims } = await agentClient({
      socketPath: this.socketPath,
      deadlineMs: 60_000,
    }).snapshot();
    const { begun: ballots = 0, resent = 0, expired = 0 } = claims.ballots ?? {};
    const prepares = counters.prepares / claims.config.voters.filter(({ host }) => host !== self).length;
    return { prepares, ballots, resent, expired, syncs: this.#commits };
  }

  /** Returns the agent's function calls since the previous time. */
  async takeCalls(): Promise<Calls> {
    this.daemons.requireAlive();
    const agent = this.daemons.running("agent");
    if (agent?.connected !== true) throw new Error(`the agent in ${this.stateDir} does not count its calls`);
    agent.send("calls");
    const [calls] = await once(agent, "message", { signal: AbortSignal.timeout(120_000) });
    return calls;
  }

  get #commits(): number {
    const runDir = dirname(this.socketPath);
    const file = readdirSync(runDir).find((name) => name.startsWith("commit-")) ?? "";
    return Number(readFileSync(join(runDir, file), "utf8"));
  }

  get leasesLost(): number {
    return this.#count("LEASE_LOST");
  }

  /** Counts events with this code by reading the agent's event log, which adds no load to the agent. */
  #count(code: string): number {
    const eventLog = join(this.stateDir, "events.jsonl");
    return existsSync(eventLog) ? readFileSync(eventLog, "utf8").split(`"${code}"`).length - 1 : 0;
  }

  usage(daemon: Role): ProcessUsage | undefined {
    this.daemons.requireAlive();
    const pid = this.daemons.running(daemon)?.pid;
    if (pid === undefined) return undefined;
    const { ownSeconds, childSeconds } = timesOf(pid);
    return { cpuSeconds: ownSeconds + childSeconds, memoryMib: memoryMib([pid]) };
  }

  /** Combined memory of the host's daemons in MiB. Shared pages count once. */
  get combinedMemoryMib(): number {
    this.daemons.requireAlive();
    const pids = roles.flatMap((role) => this.daemons.running(role)?.pid ?? []);
    return memoryMib(pids);
  }

  async stop(): Promise<void> {
    this.#heartbeat.stop();
    await this.daemons.kill();
    await this.#connection.close();
    await this.#libvirtd.stop();
  }
}
