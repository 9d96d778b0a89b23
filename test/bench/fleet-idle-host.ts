/**
 * One host of the idle bench: libvirtd with its test driver and `berth agent`, each a process of its own as on a real host. The guests are not
 * real: a thousand QEMUs would be what is measured. Such guests have no process that could be killed, so a dead-man whose host loses its lease
 * while the fleet starts would try to for ever; one host has a real one, to see what it costs, and the others its heartbeat.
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

/**
 * The command with a Node of its own, as it lies on a host. Only agent and dead-man of one host have its code in memory then, so the kernel
 * can say what both take together.
 */
function ownCommand(directory: string): string {
  const cli = join(directory, "packages/cli");
  for (const part of ["package.json", "packages/cli/bin", "packages/cli/dist"]) {
    cpSync(join(checkout, part), join(directory, part), { recursive: true });
  }
  rmSync(join(cli, "dist/sources.json"));
  copyFileSync(process.execPath, join(cli, "bin/node"));
  return join(cli, "bin/berth.js");
}

/** What one of Berth's processes has used and has. */
export interface ProcessUse {
  /** User and system time since its start, s. */
  readonly cpuSeconds: number;
  readonly memoryMib: number;
}

/** How a host is booted. */
export interface IdleHostInit {
  readonly stateDir: string;
  /** On a host it is memory; on a disk the dead-man would write there several times a second. */
  readonly runFolder: string;
  readonly policy: string;
  /** Whether it has a real dead-man. */
  readonly deadMan: boolean;
}

/** A host that is up. */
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
    this.#launcher = deadMan ? ownCommand(join(stateDir, "installed")) : join(checkout, "packages/cli/bin/berth.js");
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
    // The driver begins with a guest of its own, of one UUID everywhere: a duplicate in any fleet.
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
    // It ends with the bench, however that ends.
    const command = ["--pdeathsig", "KILL", this.#launcher, daemon, "--config", join(this.#stateDir, "config.yaml")];
    this.#daemons.set(daemon, spawn("setpriv", command, { stdio: ["ignore", log, log] }));
    closeSync(log);
  }

  /** In one move, because the agent watches the file. */
  putPolicy(text: string): void {
    writeFileSync(`${this.#policy}.new`, text, { mode: 0o600 });
    renameSync(`${this.#policy}.new`, this.#policy);
  }

  get hasBegun(): boolean {
    return this.#count("POLICY_IN_FORCE") > 0;
  }

  get isLeased(): boolean {
    return this.#count("LEASE_HELD") > this.leasesLost;
  }

  get peersUp(): number {
    return this.#count("PEER_UP") - this.#count("PEER_DOWN");
  }

  /** Counted by the hypervisor, so that it costs the agent nothing. */
  async runningGuests(): Promise<number> {
    return (await this.#connection.domains.list({ running: true })).length;
  }

  get leasesLost(): number {
    return this.#count("LEASE_LOST");
  }

  /** In the agent's journal, since its start: to read that costs the agent nothing. */
  #count(code: string): number {
    const journal = join(this.#stateDir, "events.jsonl");
    return existsSync(journal) ? readFileSync(journal, "utf8").split(`"${code}"`).length - 1 : 0;
  }

  /** Undefined where the host has no such daemon. */
  use(daemon: "agent" | "dead-man"): ProcessUse | undefined {
    const pid = this.#daemons.get(daemon)?.pid;
    return pid === undefined ? undefined : { cpuSeconds: cpuSeconds(pid), memoryMib: memoryMib(pid) };
  }

  /** Memory of all its daemons, MiB, a page that several of them have counted once. */
  get memoryTogether(): number {
    const pids = [...this.#daemons.values()].flatMap(({ pid }) => (pid === undefined ? [] : [pid]));
    return pids.reduce((sum, pid) => sum + mibIn(`/proc/${pid}/smaps_rollup`, "Pss"), 0);
  }

  /** The last words of a daemon that has ended; undefined while both run. */
  get lastWords(): string | undefined {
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
    await Promise.all([...this.#daemons.values()].map(killed));
    await this.#connection.close();
    await this.#libvirtd.stop();
  }
}

async function killed(daemon: ChildProcess): Promise<void> {
  if (daemon.exitCode !== null || daemon.signalCode !== null) return;
  const gone = new Promise((resolve) => daemon.once("exit", resolve));
  daemon.kill("SIGKILL");
  await gone;
}

function cpuSeconds(pid: number): number {
  const text = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  // Hundredths of a second: utime and stime are the 14th and 15th field, proc(5).
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

/** What is in memory of the process, its share of files that others map too included. */
function memoryMib(pid: number): number {
  return mibIn(`/proc/${pid}/status`, "VmRSS");
}

function mibIn(file: string, name: string): number {
  const kib = new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(readFileSync(file, "utf8"))?.[1];
  return Number(kib) / 1024;
}
