/**
 * Bare hosts for benchmarking other HA systems: namespaces on one bridge, without libvirt. As in the other tests, a
 * power cut first removes the link, so that no goodbye is sent, and then kills all processes.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Fabric } from "../support/fleet/fabric.ts";
import { until } from "../support/until.ts";

const run = promisify(execFile);
const script = fileURLToPath(new URL("./fleet-peer-host.sh", import.meta.url));

/** Without these capabilities, a measured program can neither reboot this machine nor undo its host's mounts. */
export const droppedCapabilities = ["sys_boot", "sys_admin", "sys_module", "sys_rawio", "sys_time", "mknod"];

/** Path inside a host of the file that the measured system creates when it takes over. */
export const takenFile = "/run/bench/taken";

export class PeerHost {
  readonly name: string;
  readonly number: number;
  readonly pid: number;
  readonly #child: ChildProcess;
  readonly #rack: PeerRack;

  constructor(init: { rack: PeerRack; name: string; number: number; pid: number; child: ChildProcess }) {
    this.#rack = init.rack;
    this.name = init.name;
    this.number = init.number;
    this.pid = init.pid;
    this.#child = init.child;
  }

  get address(): string {
    return addressOf(this.number);
  }

  outside(path: string): string {
    return `/proc/${this.pid}/root${path}`;
  }

  has(path: string): boolean {
    return existsSync(this.outside(path));
  }

  write(path: string, text: string, mode = 0o644): void {
    writeFileSync(this.outside(path), text, { mode });
  }

  remove(path: string): void {
    rmSync(this.outside(path), { force: true });
  }

  async run(command: string, ...args: readonly string[]): Promise<string> {
    const { stdout } = await run("nsenter", [...this.#nsenterArgs, command, ...args], { encoding: "utf8" });
    return stdout;
  }

  /** Starts a daemon in the host, with its output in a log in the rack's directory. The daemon exits with the host. */
  start(command: string, ...args: readonly string[]): void {
    const log = openSync(join(this.#rack.directory, `${this.name}.log`), "a");
    spawn("nsenter", [...this.#nsenterArgs, command, ...args], { stdio: ["ignore", log, log] }).on("error", () => {});
    closeSync(log);
  }

  /** @returns the `performance.now()` time at which the link was removed */
  async cutPower(): Promise<number> {
    await this.#rack.fabric.disconnect(this.name);
    const atMs = performance.now();
    await this.end();
    return atMs;
  }

  async end(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const gone = new Promise((resolve) => this.#child.once("exit", resolve));
    process.kill(this.pid, "SIGKILL");
    await gone;
  }

  get #nsenterArgs(): readonly string[] {
    const dropped = droppedCapabilities.map((name) => `-${name}`).join();
    const setpriv = ["setpriv", `--bounding-set=${dropped}`, "--inh-caps=-all", "--"];
    return ["-t", String(this.pid), "-m", "-u", "-i", "-n", "-p", "--", ...setpriv];
  }
}

export class PeerRack {
  readonly fabric: Fabric;
  readonly directory: string;
  readonly hosts: PeerHost[] = [];

  private constructor(fabric: Fabric, directory: string) {
    this.fabric = fabric;
    this.directory = directory;
  }

  static async start(directory: string, count = 3): Promise<PeerRack> {
    const rack = new PeerRack(await Fabric.start(), directory);
    for (let number = 1; number <= count; number += 1) await rack.boot(number);
    return rack;
  }

  /** Boots the host with this number, replacing one whose power was cut. */
  async boot(number: number): Promise<PeerHost> {
    const name = `p${number}`;
    const unshare = ["-m", "-n", "-u", "-i", "-p", "--fork", "--kill-child", "--propagation", "private"];
    const child = spawn("unshare", [...unshare, script, name], { stdio: ["pipe", "pipe", "pipe"] });
    const host = new PeerHost({ rack: this, name, number, pid: await readyPid(child), child });
    await this.fabric.connect(name, host.pid, addressOf(number), `02:00:0a:4f:00:0${number}`);
    this.hosts[number - 1] = host;
    return host;
  }

  others(host: PeerHost): readonly PeerHost[] {
    return this.hosts.filter(({ name }) => name !== host.name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.end()));
    await this.fabric.close();
  }
}

export function addressOf(number: number): string {
  return `10.79.0.${number}`;
}

function readyPid(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    let problem = "";
    child.stderr?.on("data", (chunk) => {
      problem += chunk;
    });
    child.stdout?.once("data", (chunk) => resolve(Number.parseInt(String(chunk), 10)));
    child.once("exit", (code) => reject(new Error(`a bare host ended with status ${code}: ${problem}`)));
  });
}

/** Cuts the power of `victim` and returns the milliseconds until another host creates {@link takenFile}. */
export async function takeoverMs(rack: PeerRack, victim: PeerHost, onPoll: () => void = () => {}): Promise<number> {
  const others = rack.others(victim);
  for (const host of others) host.remove(takenFile);
  const cutMs = await victim.cutPower();
  const isTaken = () => {
    onPoll();
    return others.some((host) => host.has(takenFile));
  };
  await until(`another host takes over from ${victim.name}`, isTaken, 60_000);
  return performance.now() - cutMs;
}
