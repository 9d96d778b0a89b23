/**
 * One host of the idle benchmark: a libvirtd with the test driver and `berth agent`, as separate processes. The guests
 * are fake, because a thousand QEMU processes would dominate the measurement. Fake guests have no process, so a
 * dead-man whose host loses its lease during startup would try to kill them forever. Only one host therefore runs a
 * real dead-man, to measure its cost, and the others run a fake heartbeat.
 */
import { copyFileSync, cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { HostDaemons, type Role, roles } from "@berth/sandbox/host-daemons";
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
  readonly daemons: HostDaemons;
  readonly #stateDir: string;
  readonly #policy: string;
  readonly #libvirtd: PrivateLibvirtd;
  /** The test driver's state lasts while one connection is open. */
  readonly #connection: Connection;
  readonly #heartbeat: DeadManDouble;

  private constructor(
    { stateDir, deadMan }: IdleHostInit,
    runDir: string,
    libvirtd: PrivateLibvirtd,
    connection: Connection,
  ) {
    this.#stateDir = stateDir;
    const launcher = deadMan
      ? installPrivateCopy(join(stateDir, "installed"))
      : join(checkout, "packages/cli/bin/berth.js");
    this.daemons = new HostDaemons({
      // The parent-death signal kills the daemon however the benchmark exits.
      command: ["setpriv", "--pdeathsig", "KILL", launcher],
      directory: stateDir,
      configFile: join(stateDir, "config.yaml"),
    });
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
    if (deadMan) host.daemons.start("dead-man");
    else host.#heartbeat.start();
    host.daemons.start("agent");
    return host;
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

  usage(daemon: Role): ProcessUsage | undefined {
    this.daemons.requireAlive();
    const pid = this.daemons.running(daemon)?.pid;
    return pid === undefined ? undefined : { cpuSeconds: cpuSeconds(pid), memoryMib: memoryMib(pid) };
  }

  /** Combined memory (PSS) of the host's daemons in MiB. Shared pages count once. */
  get combinedMemoryMib(): number {
    this.daemons.requireAlive();
    const pids = roles.flatMap((role) => this.daemons.running(role)?.pid ?? []);
    return pids.reduce((sum, pid) => sum + mibIn(`/proc/${pid}/smaps_rollup`, "Pss"), 0);
  }

  async stop(): Promise<void> {
    this.#heartbeat.stop();
    await this.daemons.kill();
    await this.#connection.close();
    await this.#libvirtd.stop();
  }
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
