/** A daemon inside a private host. It logs to a file and is signaled directly by its pid in the outer namespace. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, fstatSync, openSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { PrivateLibvirtd } from "../libvirtd.ts";

/** Node's compile cache. Keeping it between runs, as a systemd unit would, halves the agent's startup time. */
const compileCache = join(tmpdir(), "berth-compile-cache");

export class HostProcess {
  readonly #entry: ChildProcess;
  readonly pid: number;
  readonly logFile: string;
  readonly ended: Promise<void>;
  /** Offset in the log file at which this process's output begins. Earlier runs wrote the part before it. */
  readonly #logStart: number;
  #stopped = false;
  #killed = false;

  private constructor(parts: {
    readonly entry: ChildProcess;
    readonly pid: number;
    readonly logFile: string;
    readonly ended: Promise<void>;
    readonly logStart: number;
  }) {
    this.#entry = parts.entry;
    this.pid = parts.pid;
    this.logFile = parts.logFile;
    this.ended = parts.ended;
    this.#logStart = parts.logStart;
  }

  /** Starts `command` inside the host. The process cannot outlive the host. */
  static async start(
    host: PrivateLibvirtd,
    logFile: string,
    command: readonly [string, ...string[]],
  ): Promise<HostProcess> {
    const [file, ...args] = host.inside(...command);
    const log = openSync(logFile, "a");
    const logStart = fstatSync(log).size;
    const env = { ...process.env, NODE_COMPILE_CACHE: compileCache };
    const entry = spawn(file, args, { stdio: ["ignore", log, log], env });
    closeSync(log);
    const ended = new Promise<void>((resolve) => {
      entry.once("exit", () => resolve());
    });
    return new HostProcess({ entry, pid: await childOf(entry), logFile, ended, logStart });
  }

  get running(): boolean {
    return this.#entry.exitCode === null && this.#entry.signalCode === null;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** Whether the process was sent SIGKILL. On a busy machine, {@link running} can stay true for seconds afterward. */
  get killed(): boolean {
    return this.#killed;
  }

  signal(name: "SIGKILL" | "SIGTERM" | "SIGHUP" | "SIGSTOP" | "SIGCONT"): void {
    if (!this.running || this.#killed) return;
    process.kill(this.pid, name);
    this.#killed ||= name === "SIGKILL";
    if (name === "SIGSTOP" || name === "SIGCONT") this.#stopped = name === "SIGSTOP";
    // nsenter stops itself when its child stops, and would then never report the child's exit.
    if (name === "SIGCONT" || name === "SIGKILL") this.#entry.kill("SIGCONT");
  }

  /**
   * Call when the whole host goes down. nsenter must survive until it has reaped its child. Otherwise the zombie passes
   * to the machine's init process, which in a container may never reap it, and the kernel would never release the
   * host's namespace. nsenter can stop itself at any time, so it is sent SIGCONT until it exits.
   */
  forget(): void {
    const again = setInterval(() => this.#entry.kill("SIGCONT"), 20);
    void this.ended.then(() => clearInterval(again));
  }

  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.ended;
  }

  /** Returns the output of this run of the daemon. */
  log(): string {
    return readFileSync(this.logFile).subarray(this.#logStart).toString("utf8");
  }
}

/** Returns the pid of the daemon, which is the child that `nsenter` forked in the host's pid namespace. */
async function childOf(entry: ChildProcess): Promise<number> {
  const path = `/proc/${entry.pid}/task/${entry.pid}/children`;
  while (entry.exitCode === null && entry.signalCode === null) {
    const [child] = readOrEmpty(path).trim().split(" ");
    if (child !== undefined && child !== "") return Number(child);
    await delay(2);
  }
  throw new Error(`a process did not start inside the private host: status ${entry.exitCode}`);
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
