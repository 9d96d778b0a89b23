/** A User-mode Linux machine with its own kernel and the modules for NFS, iSCSI, LVM and DRBD. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, mkdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Fabric } from "../../support/fleet/fabric.ts";
import { labPackages } from "./packages.ts";

const execute = promisify(execFile);

/** The last octet of each machine's address. Every machine resolves these names. */
export const hostNumbers = { h1: 1, h2: 2, h3: 3, h4: 4, nas: 9 } as const;
export type HostName = keyof typeof hostNumbers;

export const addressOf = (name: HostName): string => `10.78.0.${hostNumbers[name]}`;
export const macOf = (name: HostName): string => `02:00:00:00:00:0${hostNumbers[name]}`;

export interface MachineOptions {
  /** Sizes of the empty disks `/dev/ubda`, `/dev/ubdb` and so on. @default [128] */
  readonly disksMiB?: readonly number[];
}

export interface CommandResult {
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  /** Time after which the call rejects. The command itself keeps running. @default 120_000 */
  readonly timeoutMs?: number;
}

export function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}

/**
 * A machine sees the test machine's files read-only, and the lab's directory writable at the same path. Its disks and
 * synced writes to `/etc`, `/usr`, `/var/lib` and `/var/log` survive a power cut. `/run`, `/mnt` and `/srv` do not.
 */
export class Machine {
  readonly name: HostName;
  readonly address: string;
  /** The files that back `/dev/ubda`, `/dev/ubdb` and so on. */
  readonly diskFiles: readonly string[];
  /** The machine's working directory, which has the same path inside it and on the test machine. */
  readonly directory: string;
  readonly #labDirectory: string;
  readonly #fabric: Fabric;
  #power: { readonly kernel: ChildProcess; readonly gone: Promise<unknown>; readonly cut: AbortController } | undefined;
  #console = "";
  #jobs = 0;

  constructor(name: HostName, labDirectory: string, fabric: Fabric, { disksMiB = [128] }: MachineOptions) {
    this.name = name;
    this.address = addressOf(name);
    this.directory = join(labDirectory, name);
    this.#labDirectory = labDirectory;
    this.#fabric = fabric;
    mkdirSync(join(this.directory, "jobs"), { recursive: true });
    this.diskFiles = disksMiB.map((size, index) => {
      const file = join(this.directory, `disk${index}`);
      appendFileSync(file, "");
      truncateSync(file, size << 20);
      return file;
    });
  }

  get isOn(): boolean {
    return this.#power !== undefined;
  }

  /** Kernel messages of all boots. */
  get console(): string {
    return this.#console;
  }

  /** Boots the machine. No service starts automatically, so repeat the setup functions after a power cut. */
  async boot(): Promise<void> {
    if (this.isOn) throw new Error(`${this.name} is already on`);
    const systemDisk = join(this.directory, "system");
    if (!existsSync(systemDisk)) await execute("/usr/sbin/mkfs.ext4", ["-q", systemDisk, "512M"]);
    await this.#fabric.addTap(this.name);
    const [file, ...args] = this.#fabric.enter(...this.#kernelCommand(systemDisk));
    const kernel = spawn(file, args, { stdio: "pipe" });
    const gone = once(kernel, "close");
    this.#power = { kernel, gone, cut: new AbortController() };
    const start = this.#console.length;
    const up = Promise.withResolvers<boolean>();
    for (const stream of [kernel.stdout, kernel.stderr])
      stream.on("data", (chunk) => {
        this.#console += chunk;
        if (this.#console.includes("lab machine is up", start)) up.resolve(true);
      });
    if (!(await Promise.race([up.promise, gone.then(() => false)])))
      throw new Error(`${this.name} did not boot:\n${this.#console.slice(-3_000)}`);
  }

  /** Kills the machine immediately, and resolves when it can boot again. Running commands are rejected. */
  async powerCut(): Promise<void> {
    const power = this.#power;
    if (power === undefined) return;
    this.#power = undefined;
    power.kernel.kill("SIGKILL");
    power.cut.abort();
    await power.gone;
  }

  /** Runs `bash -e` and returns its trimmed output. Cut links do not affect it. Background processes keep running. */
  async run(script: string, options?: RunOptions): Promise<string> {
    const { status, stdout, stderr } = await this.attempt(script, options);
    if (status !== 0) throw new Error(`${this.name}: status ${status} of: ${script}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  async attempt(script: string, { timeoutMs = 120_000 }: RunOptions = {}): Promise<CommandResult> {
    if (this.#power === undefined) throw new Error(`${this.name} is off`);
    const job = join(this.directory, "jobs", String(++this.#jobs));
    writeFileSync(job, `${script}\n`);
    const read = (suffix: string) => (existsSync(job + suffix) ? readFileSync(job + suffix, "utf8") : "");
    // Retry the connection, because the command server may not be listening yet right after boot.
    const client = `for _ in {1..100}; do exec 3<>/dev/tcp/${this.address}/23 && break; sleep 0.1; done; echo "$0" >&3; read -r status <&3; echo $status`;
    const [file, ...args] = this.#fabric.enter("bash", "-c", client, job);
    const response = await execute(file, args, { timeout: timeoutMs, signal: this.#power.cut.signal }).then(
      ({ stdout }) => stdout.trim(),
      () => "",
    );
    if (response !== "") return { status: Number(response), stdout: read(".out"), stderr: read(".err") };
    const reason = this.isOn ? `no answer within ${timeoutMs} ms` : "power cut";
    throw new Error(`${this.name}: ${reason} during: ${script}\n${read(".out")}${read(".err")}`);
  }

  /** Runs a TypeScript file of the project with Node. Each imported module is slow to load in User-mode Linux. */
  runScript(path: string, args: readonly string[] = [], options?: RunOptions): Promise<string> {
    return this.run(["node", path, ...args].map(quote).join(" "), options);
  }

  async writeFile(path: string, content: string): Promise<void> {
    await this.run(`mkdir -p "$(dirname ${quote(path)})"; printf %s ${quote(content)} >${quote(path)}`);
  }

  #kernelCommand(systemDisk: string): string[] {
    const parameters = [
      ...["mem=1500M", "rootfstype=hostfs", "ro", "con=null", "ssl=null", "con0=null,fd:1"],
      `uml_dir=${this.directory}`,
      `init=${join(import.meta.dirname, "init.sh")}`,
      `eth0=tuntap,${this.name},${macOf(this.name)}`,
      `ubdp=${systemDisk}`,
      ...this.diskFiles.map((file, index) => `ubd${String.fromCharCode(97 + index)}=${file}`),
      ...[`NAME=${this.name}`, `ADDRESS=${this.address}`, `LAB=${this.#labDirectory}`],
      ...[`PACKAGES=${labPackages}`, `NODE=${process.execPath}`],
    ];
    return [
      // User-mode Linux has many processes. A PID namespace kills them together, at the latest when the test exits.
      ...["setpriv", "--pdeathsig=KILL", "unshare", "--pid", "--fork", "--kill-child"],
      // Each system call is a context switch between two processes, which is much faster on a single CPU.
      ...["taskset", "-c", String(hostNumbers[this.name] % availableParallelism())],
      ...[
        "tini",
        "--",
        "env",
        `LD_PRELOAD=${labPackages}/xstate.so`,
        join(labPackages, "usr/bin/linux.uml"),
        ...parameters,
      ],
    ];
  }
}
