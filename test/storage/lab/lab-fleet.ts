/** A Berth fleet in the lab. System calls are expensive in User-mode Linux, so the witness and the CLI run natively. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Profile } from "@berth/claims";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { fleetConfig } from "../../support/fleet/fleet-policy.ts";
import { Installation, startLibvirt, startService } from "./hypervisor.ts";
import type { Lab } from "./lab.ts";
import { addressOf, type HostName, type Machine, macOf } from "./machine.ts";

export const witness = "h3";
const relayPort = 24;

export interface HostSettings {
  readonly policy: string;
  /** Additional lines for `config.yaml`. */
  readonly config?: readonly string[] | undefined;
  /** Additional lines for the agent's unit. */
  readonly dropIn?: string | undefined;
}

/** The hypervisor hosts `h1` and `h2`, and the witness `h3`. Dispose of the fleet before its lab. */
export class LabFleet implements AsyncDisposable {
  readonly berth: Installation;
  readonly #lab: Lab;
  readonly #children: ChildProcess[] = [];
  readonly #configured = new Set<HostName>();

  constructor(lab: Lab) {
    this.#lab = lab;
    this.berth = new Installation(join(lab.directory, "berth"));
  }

  async create(profile: Profile): Promise<void> {
    const plans = (["h1", "h2", witness] as const).map((host) => ({
      host,
      stateDir: this.#path(host, "state"),
      listen: [`/ip4/${addressOf(host)}/tcp/7946`],
      hypervisor: host !== witness,
    }));
    await Promise.all([this.berth.build(), makeFleet(plans, { profile })]);
    await this.#startWitness();
  }

  /** Path of the agent's socket for programs on the test machine. It is unaffected by cut links. */
  socketOf(host: HostName): string {
    return this.#path(host, "agent.sock");
  }

  startLibvirt(machine: Machine): Promise<void> {
    return startLibvirt(machine, this.berth);
  }

  /** Starts the dead-man and the agent. Call it after each boot, once libvirt runs and the storage is attached. */
  async startBerth(machine: Machine, settings: HostSettings): Promise<void> {
    if (!this.#configured.has(machine.name)) await this.#configure(machine, settings);
    await machine.run(`socat TCP-LISTEN:${relayPort},fork,reuseaddr UNIX-CONNECT:/run/berth/agent.sock &`);
    if (!hasOwnWatchdog(settings)) await this.#startWatchdog(machine);
    await startService(machine, this.berth, "dead-man");
    await startService(machine, this.berth, "agent", settings.dropIn);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const running = this.#children.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    for (const child of running) child.kill("SIGKILL");
    await Promise.all(running.map((child) => once(child, "exit")));
  }

  /** The simulated device is linked where the dead-man's unit expects softdog, and powers the machine off. */
  async #startWatchdog(machine: Machine): Promise<void> {
    const deploy = `${this.berth.directory}/deploy`;
    await machine.run(`
      mkdir -p /run/berth /run/berth-watchdog; mkfifo /run/berth-watchdog/device
      ${deploy}/compose/simulated-watchdog.sh /run/berth-watchdog/device sh -c 'echo o > /proc/sysrq-trigger' &
      ${feederScript(deploy)}`);
  }

  async #configure(machine: Machine, { policy, config = [] }: HostSettings): Promise<void> {
    this.#configured.add(machine.name);
    writeFileSync(join(machine.directory, "promises.cf"), policy);
    writeFileSync(join(machine.directory, "config.yaml"), fleetConfig(config));
    await machine.run(`
      cd ${machine.directory}
      cp -a state /var/lib/berth
      install -D -m 600 promises.cf /etc/berth/policy/promises.cf
      install -m 600 config.yaml /etc/berth
      sync -f /var/lib`);
    const ends = [`UNIX-LISTEN:${this.socketOf(machine.name)},fork`, `TCP:${machine.address}:${relayPort}`];
    const relay = this.#lab.fabric.enter("unshare", "--pid", "--fork", "--kill-child", "socat", ...ends);
    this.#spawn(this.#path(machine.name, "relay.log"), relay);
  }

  async #startWitness(): Promise<void> {
    const directory = this.#path(witness, "");
    const config = join(directory, "config.yaml");
    mkdirSync(join(directory, "run"));
    const paths = [`state_dir: ${directory}/state`, `run_dir: ${directory}/run`, `socket: ${this.socketOf(witness)}`];
    writeFileSync(config, fleetConfig(paths), { mode: 0o600 });
    // The script waits on stdin until its network link has been added.
    const script = `ip link set lo up; echo >&3; exec 3>&-; read -r _; exec ${this.berth.command} witness --config ${config}`;
    const child = this.#spawn(join(directory, "agent.log"), ["unshare", "--net", "sh", "-c", script]);
    await once(child.stdio[3] ?? child, "data");
    await this.#lab.fabric.connect(witness, child.pid ?? 0, addressOf(witness), macOf(witness));
    child.stdin?.end("\n");
  }

  #spawn(logFile: string, command: readonly string[]): ChildProcess {
    const log = openSync(logFile, "a");
    const env = { ...process.env, XDG_CACHE_HOME: join(this.#lab.directory, "cache") };
    const child = spawn("setpriv", ["--pdeathsig=KILL", ...command], { stdio: ["pipe", log, log, "pipe"], env });
    closeSync(log);
    this.#children.push(child);
    return child;
  }

  #path(host: HostName, name: string): string {
    return join(this.#lab.directory, host, name);
  }
}

/**
 * The feeder gets the real-time priority of its unit, which this kernel grants only in the root cgroup. When the test
 * machine has stalled a whole lab machine, the feeder thus runs before the simulated device looks again.
 */
export function feederScript(deploy: string): string {
  return `${deploy}/feed-watchdog.sh /run/berth berth-dead-man &
    echo $! >/sys/fs/cgroup/cgroup.procs; chrt --reset-on-fork --rr --pid 99 $!`;
}

function hasOwnWatchdog({ config = [] }: HostSettings): boolean {
  return config.some((line) => line.startsWith("watchdog:"));
}
