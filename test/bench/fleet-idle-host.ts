/**
 * One host of the idle benchmark: a libvirtd with the test driver and `berth agent`, as separate processes. The guests
 * are fake, because a thousand QEMU processes would dominate the measurement. Fake guests have no process, so a
 * dead-man whose host loses its lease during startup would try to kill them forever. Only one host therefore runs a
 * real dead-man, to measure its cost, and the others run a fake heartbeat.
 */
import { type ChildProcess, spawn } from "node:child_process";
import {
  closeSync,
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Connection, connect } from "node-libvirt";
import { DeadManDouble } from "../../packages/agent/test/daemon/dead-man-double.ts";
import { type PrivateLibvirtd, startTestDriverLibvirtd } from "../support/libvirtd.ts";

const checkout = fileURLToPath(new URL("../..", import.meta.url));

/** Only this host's daemons map this copy of the CLI and Node, so the kernel can report their combined memory. */
function installPrivateCopy(directory: string): string {
  const cli = join(directory, "packages/cli");
  for (const part of ["package.json", "packages/cli/bin", "packages/cli/dist"]) {
    cpSync(join(checkout, part), join(directory, part), { recursive: true });
  }
  rmSync(join(cli, "dist/sources.json"));
  copyFileSync(process.execPath, join(cli, "bin/node"));
  return join(cli, "bin/berth.js");
}

export interface ProcessUsage {
  /** User plus system time since the process started. */
  readonly cpuSeconds: number;
  readonly memoryMib: number;
}

export interface IdleHostInit {
  readonly stateDir: string;
  /** Must be on tmpfs, as on a real host, because the dead-man writes to it several times a second. */
  readonly runFolder: string;
  readonly policy: string;
  readonly deadMan: boolean;
}

export class IdleHost {
  readonly socketPath: string;
  readonly #stateDir: string;
  readonly #policy: string;
  readonly #libvirtd: PrivateLibvirtd;
  /** The test driver's state lasts while one connection is open. */
  readonly #connection: Connection;
  readonly #daemons = new Map<string, ChildProcess>();
  readonly #heartbeat: DeadManDouble;
  readonly #launcher: string;

  private constructor(
    { stateDir, deadMan }: IdleHostInit,
    runDir: string,
    libvirtd: PrivateLibvirtd,
    connection: Connection,
  ) {
    this.#stateDir = stateDir;
    this.#launcher = deadMan
      ? installPrivateCopy(join(stateDir, "installed"))
      : join(checkout, "packages/cli/bin/berth.js");
    this.#policy = join(stateDir, "promises.cf");
    this.socketPath = join(runDir, "agent.sock");
    this.#heartbeat = new DeadManDouble(runDir);
    this.#libvirtd = libvirtd;
    this.#connection = connection;
  }

  static async boot(init: IdleHostInit): Promise<IdleHost> {
    const { stateDir, runFolder, policy, deadMan } = init;
    const libvirtd = await startTestDriverLibvirtd({ hostname: basename(stateDir) });
    const connection = await connect(libvirtd.testUri());
    // Remove the test driver's built-in guest. It has the same UUID on every host and would count as a duplicate.
    for (const domain of await connection.domains.list()) {
      await connection.domains.destroy(domain);
      await connection.domains.undefine(domain);
    }
    const runDir = join(runFolder, basename(stateDir));
    mkdirSync(runDir);
    const host = new IdleHost(init, runDir, libvirtd, connection);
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
    };
    writeFileSync(join(stateDir, "config.yaml"), JSON.stringify(config), { mode: 0o600 });
    if (deadMan) host.#start("dead-man");
    else host.#heartbeat.start();
    host.#start("agent");
    return host;
  }

  #start(daemon: string): void {
    const log = openSync(join(this.#stateDir, `${daemon}.log`), "a");
    // The parent-death signal kills the daemon however the benchmark exits.
    const command = ["--pdeathsig", "KILL", this.#launcher, daemon, "--config", join(this.#stateDir, "config.yaml")];
    this.#daemons.set(daemon, spawn("setpriv", command, { stdio: ["ignore", log, log] }));
    closeSync(log);
  }

  putPolicy(text: string): void {
    writeFileSync(`${this.#policy}.new`, text, { mode: 0o600 });
    renameSync(`${this.#policy}.new`, this.#policy);
  }

  get hasPolicy(): boolean {
    return this.#count("POLICY_IN_FORCE") > 0;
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

  get leasesLost(): number {
    return this.#count("LEASE_LOST");
  }

  /** Counts events with this code by reading the agent's event log, which adds no load to the agent. */
  #count(code: string): number {
    const eventLog = join(this.#stateDir, "events.jsonl");
    return existsSync(eventLog) ? readFileSync(eventLog, "utf8").split(`"${code}"`).length - 1 : 0;
  }

  usage(daemon: "agent" | "dead-man"): ProcessUsage | undefined {
    const pid = this.#daemons.get(daemon)?.pid;
    return pid === undefined ? undefined : { cpuSeconds: cpuSeconds(pid), memoryMib: memoryMib(pid) };
  }

  /** Combined memory (PSS) of the host's daemons in MiB. Shared pages count once. */
  get combinedMemoryMib(): number {
    const pids = [...this.#daemons.values()].flatMap(({ pid }) => (pid === undefined ? [] : [pid]));
    return pids.reduce((sum, pid) => sum + mibIn(`/proc/${pid}/smaps_rollup`, "Pss"), 0);
  }

  get exitReport(): string | undefined {
    for (const [name, { exitCode }] of this.#daemons) {
      if (exitCode === null) continue;
      const lines = readFileSync(join(this.#stateDir, `${name}.log`), "utf8")
        .trim()
        .split("\n");
      return `${name} of ${basename(this.#stateDir)} ended: ${lines.slice(-3).join("\n")}`;
    }
    return undefined;
  }

  async stop(): Promise<void> {
    this.#heartbeat.stop();
    await Promise.all([...this.#daemons.values()].map(killAndWait));
    await this.#connection.close();
    await this.#libvirtd.stop();
  }
}

async function killAndWait(daemon: ChildProcess): Promise<void> {
  if (daemon.exitCode !== null || daemon.signalCode !== null) return;
  const gone = new Promise((resolve) => daemon.once("exit", resolve));
  daemon.kill("SIGKILL");
  await gone;
}

function cpuSeconds(pid: number): number {
  const text = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  // utime and stime are fields 14 and 15, in hundredths of a second. See proc(5).
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

/** Returns the resident set size, which includes shared file mappings. */
function memoryMib(pid: number): number {
  return mibIn(`/proc/${pid}/status`, "VmRSS");
}

function mibIn(file: string, name: string): number {
  const kib = new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(readFileSync(file, "utf8"))?.[1];
  return Number(kib) / 1024;
}
