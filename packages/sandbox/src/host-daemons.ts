import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { basename, join } from "node:path";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { SandboxError } from "./sandbox-error.ts";

/** In shutdown order. */
export const roles = ["agent", "dead-man"] as const;
export type Role = (typeof roles)[number];

export interface HostDaemonsInit {
  /** The command line that runs `berth`, to which the role is appended. */
  readonly command: readonly [string, ...string[]];
  /** Receives `agent.log` and `dead-man.log`. */
  readonly directory: string;
  readonly configFile?: string;
  /** Added to this process's environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** Whether each daemon has its own session, where the terminal's Ctrl-C does not reach it. @default false */
  readonly detached?: boolean;
  /** Whether each daemon has an IPC channel to this process. @default false */
  readonly ipc?: boolean;
  /** Called when a daemon exits or fails to start, unless `end` caused it. */
  readonly onUnexpectedEnd?: (role: Role, how: string) => void;
}

/** The agent and the dead-man of one host, as child processes. */
export class HostDaemons {
  readonly #init: HostDaemonsInit;
  readonly #processes = new Map<Role, ChildProcess>();
  readonly #ending = new WeakSet<ChildProcess>();

  constructor(init: HostDaemonsInit) {
    this.#init = init;
  }

  start(role: Role): ChildProcess {
    const { command, configFile, env, detached = false, ipc = false, onUnexpectedEnd } = this.#init;
    const [program, ...args] = [...command, role, ...(configFile === undefined ? [] : ["--config", configFile])];
    const log = openSync(this.#logFile(role), "a", 0o600);
    const child = spawn(program, args, {
      detached,
      stdio: ipc ? ["ignore", log, log, "ipc"] : ["ignore", log, log],
      env: { ...process.env, ...env },
    });
    closeSync(log);
    this.#processes.set(role, child);
    const ended = (how: string) => {
      if (!this.#ending.has(child)) onUnexpectedEnd?.(role, how);
    };
    child.on("error", (error) => ended(error.message));
    child.on("exit", (code, signal) => ended(signal ?? `exit code ${code}`));
    return child;
  }

  /** Returns the daemon's process, unless it has exited or was never started. */
  running(role: Role): ChildProcess | undefined {
    const child = this.#processes.get(role);
    return child?.exitCode === null && child.signalCode === null ? child : undefined;
  }

  /** @throws SandboxError SIMULATION_FAILED if a daemon was started and has exited */
  requireAlive(): void {
    for (const role of this.#processes.keys()) {
      if (this.running(role) !== undefined) continue;
      const daemon = `the ${role} of ${basename(this.#init.directory)}`;
      throw new SandboxError("SIMULATION_FAILED", `${daemon} has exited:\n${this.logTail(role)}`);
    }
  }

  /** Returns whether the daemon was running. */
  signal(role: Role, signal: NodeJS.Signals): boolean {
    return this.running(role)?.kill(signal) === true;
  }

  /** Sends the signal and waits for the daemon to exit. */
  async end(role: Role, signal: NodeJS.Signals): Promise<void> {
    const child = this.running(role);
    if (child === undefined) return;
    this.#ending.add(child);
    if (child.kill(signal)) await once(child, "exit");
  }

  /** Kills both daemons at once, as a power cut does. */
  async kill(): Promise<void> {
    await Promise.all(roles.map((role) => this.end(role, "SIGKILL")));
  }

  log(role: Role): readonly string[] {
    return readUtf8(this.#logFile(role), "state").trimEnd().split("\n");
  }

  logTail(role: Role, lines = 15): string {
    return this.log(role).slice(-lines).join("\n");
  }

  #logFile(role: Role): string {
    return join(this.#init.directory, `${role}.log`);
  }
}
