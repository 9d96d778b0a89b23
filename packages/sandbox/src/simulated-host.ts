/** A simulated host consists of a directory that survives power cuts, an agent process and a dead-man process. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, rmSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { bootNetworks, cutPower, StateStore } from "@berth/drivers/embedded/index";
import type { Guardian } from "./guardian.ts";
import { SimulatedWatchdog } from "./simulated-watchdog.ts";
import type { HostPaths } from "./simulation-plan.ts";

export type Role = "agent" | "dead-man";

/** `off` means that the host has no power; `ended` that the process exited and will be restarted. */
export type ProcessState = "running" | "frozen" | "ended" | "off";

export interface HostDependencies {
  readonly guardian: Guardian;
  readonly onUnexpectedEnd: (role: Role, how: string) => void;
  readonly onWatchdog: () => void;
}

/** Delay before an exited process is restarted, as in the systemd units. */
const restartMs = 1_000;
const shutdownTimeoutMs = 3_000;

export class SimulatedHost {
  readonly name: string;
  readonly places: HostPaths;
  readonly #deps: HostDependencies;
  readonly #processes = new Map<Role, ChildProcess>();
  readonly #frozen = new Set<Role>();
  readonly #ending = new WeakSet<ChildProcess>();
  readonly #hypervisor: StateStore;
  readonly #launcher: string;
  readonly #watchdogMs: number;
  #watchdog: SimulatedWatchdog | undefined;
  #powered = false;

  /** @param init `watchdogMs` is the watchdog device's timeout, or 0 if the host has none */
  constructor(
    deps: HostDependencies,
    init: { readonly name: string; readonly launcher: string; readonly places: HostPaths; readonly watchdogMs: number },
  ) {
    this.#launcher = init.launcher;
    this.#watchdogMs = init.watchdogMs;
    this.name = init.name;
    this.places = init.places;
    this.#deps = deps;
    this.#hypervisor = new StateStore(init.places.stateFile);
  }

  get powered(): boolean {
    return this.#powered;
  }

  stateOf(role: Role): ProcessState {
    if (!this.#powered) return "off";
    if (!this.#processes.has(role)) return "ended";
    return this.#frozen.has(role) ? "frozen" : "running";
  }

  /** The embedded hypervisor's actual state, read from its file rather than reported by the agent. */
  get hypervisor(): Pick<StateStore, "read"> {
    return this.#hypervisor;
  }

  /** Boots the host: starts the autostart networks, then the dead-man, then the agent. */
  async powerOn(): Promise<void> {
    mkdirSync(this.places.runDir, { recursive: true, mode: 0o700 });
    await bootNetworks(this.#hypervisor);
    if (this.#watchdogMs > 0) {
      const init = { path: this.places.watchdog, timeoutMs: this.#watchdogMs };
      this.#watchdog = new SimulatedWatchdog({ ...init, onExpired: this.#deps.onWatchdog });
    }
    this.#powered = true;
    this.#start("dead-man");
    this.#start("agent");
  }

  /** Simulates a power cut: both processes, all guests and the run directory are lost immediately. */
  async powerCut(): Promise<void> {
    this.#powered = false;
    this.#watchdog?.close();
    await Promise.all((["agent", "dead-man"] as const).map((role) => this.#kill(role)));
    await cutPower(this.#hypervisor);
    rmSync(this.places.runDir, { recursive: true, force: true });
  }

  /** Suspends a process with SIGSTOP, like a debugger or CPU starvation. Returns whether the process existed. */
  freeze(role: Role): boolean {
    const frozen = this.#signal(role, "SIGSTOP");
    if (frozen) this.#frozen.add(role);
    return frozen;
  }

  thaw(role: Role): boolean {
    this.#frozen.delete(role);
    return this.#signal(role, "SIGCONT");
  }

  /** Kills a process with SIGKILL. It is then restarted, as its systemd unit would do. */
  async crash(role: Role): Promise<void> {
    this.#signal(role, "SIGKILL");
  }

  async stop(): Promise<void> {
    this.#powered = false;
    this.#watchdog?.close();
    for (const role of ["agent", "dead-man"] as const) {
      this.thaw(role);
      const child = this.#processes.get(role);
      if (child === undefined) continue;
      this.#ending.add(child);
      child.kill("SIGTERM");
      await Promise.race([once(child, "exit"), delay(shutdownTimeoutMs, undefined, { ref: false })]);
      await this.#kill(role);
    }
  }

  #start(role: Role): void {
    const log = openSync(role === "agent" ? this.places.agentLog : this.places.deadManLog, "a", 0o600);
    const child = spawn(this.#launcher, [role, "--config", this.places.configFile], {
      // Use a separate session, so that Ctrl-C reaches only the simulation, which then stops its hosts gracefully.
      detached: true,
      stdio: ["ignore", log, log],
      env: { ...process.env, NODE_NO_WARNINGS: "1" },
    });
    closeSync(log);
    this.#processes.set(role, child);
    if (child.pid !== undefined) this.#deps.guardian.watchProcess(child.pid);
    child.on("error", (error) => this.#ended(role, child, error.message));
    child.on("exit", (code, signal) => this.#ended(role, child, signal ?? `exit code ${code}`));
  }

  #ended(role: Role, child: ChildProcess, how: string): void {
    if (this.#processes.get(role) !== child) return;
    this.#processes.delete(role);
    this.#frozen.delete(role);
    if (!this.#powered || this.#ending.has(child)) return;
    this.#deps.onUnexpectedEnd(role, how);
    setTimeout(() => {
      if (this.#powered && !this.#processes.has(role)) this.#start(role);
    }, restartMs).unref();
  }

  async #kill(role: Role): Promise<void> {
    const child = this.#processes.get(role);
    if (child === undefined) return;
    this.#ending.add(child);
    const gone = once(child, "exit");
    if (child.kill("SIGKILL")) await gone;
  }

  #signal(role: Role, signal: NodeJS.Signals): boolean {
    return this.#processes.get(role)?.kill(signal) === true;
  }
}
