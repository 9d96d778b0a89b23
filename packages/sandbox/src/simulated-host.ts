/** A simulated host consists of a directory that survives power cuts, an agent process and a dead-man process. */
import { mkdirSync, rmSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { bootNetworks, cutPower, StateStore } from "@berth/drivers/embedded/index";
import type { Guardian } from "./guardian.ts";
import { HostDaemons, type Role, roles } from "./host-daemons.ts";
import { SimulatedWatchdog } from "./simulated-watchdog.ts";
import type { HostPaths } from "./simulation-plan.ts";

/** `off` means that the host has no power; `ended` that the process exited and will be restarted. */
export type ProcessState = "running" | "frozen" | "ended" | "off";

export interface HostDependencies {
  readonly guardian: Guardian;
  readonly onUnexpectedEnd: (role: Role, how: string, lastLogLine: string) => void;
  readonly onWatchdog: () => void;
}

/** Delay before an exited process is restarted, as in the systemd units. */
const restartMs = 1_000;
const shutdownTimeoutMs = 3_000;

export class SimulatedHost {
  readonly name: string;
  readonly places: HostPaths;
  readonly #deps: HostDependencies;
  readonly #daemons: HostDaemons;
  readonly #frozen = new Set<Role>();
  readonly #hypervisor: StateStore;
  #watchdog: SimulatedWatchdog | undefined;
  #powered = false;

  constructor(
    deps: HostDependencies,
    init: { readonly name: string; readonly launcher: string; readonly places: HostPaths },
  ) {
    this.name = init.name;
    this.places = init.places;
    this.#deps = deps;
    this.#hypervisor = new StateStore(init.places.stateFile);
    this.#daemons = new HostDaemons({
      command: [init.launcher],
      directory: init.places.directory,
      configFile: init.places.configFile,
      // The user's environment would override the host's configuration, which turns discovery off.
      env: { NODE_NO_WARNINGS: "1", BERTH_MDNS: "", BERTH_WATCHDOG: "" },
      // Ctrl-C must reach only the simulation, which then stops its hosts gracefully.
      detached: true,
      onUnexpectedEnd: (role, how) => this.#restart(role, how),
    });
  }

  get powered(): boolean {
    return this.#powered;
  }

  stateOf(role: Role): ProcessState {
    if (!this.#powered) return "off";
    if (this.#daemons.running(role) === undefined) return "ended";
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
    this.#watchdog = new SimulatedWatchdog({ path: this.places.watchdog, onExpired: this.#deps.onWatchdog });
    this.#powered = true;
    this.#start("dead-man");
    this.#start("agent");
  }

  /** Simulates a power cut: both processes, all guests and the run directory are lost immediately. */
  async powerCut(): Promise<void> {
    this.#powered = false;
    this.#watchdog?.close();
    await this.#daemons.kill();
    await cutPower(this.#hypervisor);
    rmSync(this.places.runDir, { recursive: true, force: true });
  }

  /** Suspends a process with SIGSTOP, like a debugger or CPU starvation. Returns whether the process existed. */
  freeze(role: Role): boolean {
    const frozen = this.#daemons.signal(role, "SIGSTOP");
    if (frozen) this.#frozen.add(role);
    return frozen;
  }

  thaw(role: Role): boolean {
    this.#frozen.delete(role);
    return this.#daemons.signal(role, "SIGCONT");
  }

  /** Kills a process with SIGKILL. It is then restarted, as its systemd unit would do. */
  async crash(role: Role): Promise<void> {
    this.#daemons.signal(role, "SIGKILL");
  }

  async stop(): Promise<void> {
    this.#powered = false;
    this.#watchdog?.close();
    for (const role of roles) {
      this.thaw(role);
      await Promise.race([this.#daemons.end(role, "SIGTERM"), delay(shutdownTimeoutMs, undefined, { ref: false })]);
      await this.#daemons.end(role, "SIGKILL");
    }
  }

  #start(role: Role): void {
    this.#frozen.delete(role);
    const { pid } = this.#daemons.start(role);
    if (pid !== undefined) this.#deps.guardian.watchProcess(pid);
  }

  #restart(role: Role, how: string): void {
    if (!this.#powered) return;
    this.#deps.onUnexpectedEnd(role, how, this.#daemons.logTail(role, 1));
    setTimeout(() => {
      if (this.stateOf(role) === "ended") this.#start(role);
    }, restartMs).unref();
  }
}
