import { setTimeout as delay } from "node:timers/promises";
import { reasonOf } from "@berth/runtime/agent-error";
import { type ControlRequest, type ControlResponse, ControlServer } from "./control.ts";
import { FaultInjector, type FaultInjectorDependencies } from "./fault-injector.ts";
import { Guardian } from "./guardian.ts";
import { agentWatch, simulatedHost } from "./host-assembly.ts";
import { profileOf, writeHostFiles } from "./host-files.ts";
import { Recorder } from "./recorder.ts";
import { SandboxError } from "./sandbox-error.ts";
import type { SimulatedHost } from "./simulated-host.ts";
import { SimulatedNetwork } from "./simulated-network.ts";
import { takeDirectory } from "./simulation-directory.ts";
import type { SimulationPlan } from "./simulation-plan.ts";
import type { AgentReport, GuestState, GuestStatus, SimulationStatus, TimelineEntry } from "./simulation-status.ts";
import { Timeline } from "./timeline.ts";

export interface SimulationInit extends Omit<SimulationPlan, "runFolder"> {
  readonly onLine?: (line: TimelineEntry) => void;
}

const tickMs = 200;
const bootMs = 2_000;
/** Interval at which each agent is polled. The displayed lease time is extrapolated between polls. */
const pollMs = 500;

interface Dependencies extends FaultInjectorDependencies {
  readonly guardian: Guardian;
  readonly recorder: Recorder;
}

export class Simulation {
  readonly #deps: Dependencies;
  readonly #faults: FaultInjector;
  readonly #control: ControlServer;
  readonly #timer: NodeJS.Timeout;
  readonly #ended = Promise.withResolvers<void>();
  #ending: Promise<void> | undefined;
  #nextPollMs = 0;

  private constructor(deps: Dependencies) {
    this.#deps = deps;
    this.#faults = new FaultInjector(deps);
    this.#control = new ControlServer({ answer: (request) => this.handle(request) });
    this.#timer = setInterval(() => this.#tick(), tickMs);
  }

  /** Starts the simulation. Resolves once all processes are spawned, without waiting for them to respond. */
  static async up(init: SimulationInit): Promise<Simulation> {
    const { onLine = () => {}, ...rest } = init;
    const { runFolder, controlSocket } = takeDirectory(init.folder);
    const plan: SimulationPlan = { ...rest, runFolder };
    const story = new Timeline({ onLine });
    const guardian = new Guardian(plan.launcher);
    guardian.watchDirectory(runFolder);
    const network = await SimulatedNetwork.open(plan.hosts);
    await writeHostFiles(plan, network);
    const onWatchdog = (name: string) => void simulation?.resetByWatchdog(name);
    const hosts = plan.hosts.map((name) => simulatedHost(plan, name, { guardian, timeline: story, onWatchdog }));
    const watches = new Map(hosts.map((host) => [host.name, agentWatch(host, story)]));
    const simulation: Simulation = new Simulation({
      plan,
      guardian,
      network,
      hosts,
      watches,
      recorder: new Recorder(hosts),
      timeline: story,
    });
    try {
      for (const host of hosts) await host.powerOn();
      await simulation.#control.listen(controlSocket);
      return simulation;
    } catch (error) {
      await simulation.down();
      throw error;
    }
  }

  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  status(): SimulationStatus {
    const { plan, hosts, network, watches, recorder, timeline: story } = this.#deps;
    this.#tick();
    const reports = [...watches.values()].flatMap(({ report }) => report ?? []);
    const [newest] = reports.flatMap(({ config }) => config ?? []).sort((a, b) => b.number - a.number);
    return {
      upMs: story.upMs,
      profile: newest?.profile ?? profileOf(plan).name,
      folder: plan.folder,
      hosts: hosts.map((host) => {
        const said = host.powered ? watches.get(host.name)?.report : undefined;
        const { name, powered } = host;
        const processes = { agent: host.stateOf("agent"), deadMan: host.stateOf("dead-man") };
        return {
          name,
          powered,
          page: `http://${network.pageAddress(name)}/`,
          ...processes,
          ...(said === undefined ? {} : { said }),
        };
      }),
      guests: guestsOf(hosts, reports),
      cuts: network.cuts,
      story: story.lines,
      overlap: recorder.overlap(),
    };
  }

  /** Simulates an expired watchdog device: the host loses all volatile state and reboots. */
  async resetByWatchdog(name: string): Promise<void> {
    const host = this.#faults.host(name);
    this.#deps.timeline.notice(name, "the watchdog device resets the host", "cause");
    await this.#faults.powerOff(host);
    await delay(bootMs);
    if (this.#ending !== undefined || host.powered) return;
    await this.#faults.powerOn(host);
  }

  /** @throws SandboxError SIMULATION_FAILED on timeout, naming `what` */
  async until(
    what: string,
    wanted: (status: SimulationStatus) => boolean,
    timeoutMs: number,
  ): Promise<SimulationStatus> {
    const end = performance.now() + timeoutMs;
    for (;;) {
      const status = this.status();
      if (wanted(status)) return status;
      if (this.#ending !== undefined) throw new SandboxError("SIMULATION_FAILED", "the simulation was ended");
      if (performance.now() >= end) {
        throw new SandboxError("SIMULATION_FAILED", `timed out after ${timeoutMs / 1000} s waiting until ${what}`, {
          remedy: `The logs of the agents are in ${this.#deps.plan.folder}.`,
        });
      }
      await delay(50);
    }
  }

  /** Executes one control request. Never rejects: errors become `refused` responses. */
  async handle(request: ControlRequest): Promise<ControlResponse> {
    try {
      return await this.#execute(request);
    } catch (error) {
      return { kind: "refused", why: reasonOf(error) };
    }
  }

  down(): Promise<void> {
    this.#ending ??= this.#end();
    return this.#ending;
  }

  async #end(): Promise<void> {
    const { hosts, network, guardian } = this.#deps;
    clearInterval(this.#timer);
    await Promise.all(hosts.map((host) => host.stop()));
    await network.close();
    await guardian.close();
    await this.#control.close();
    this.#ended.resolve();
  }

  #tick(): void {
    const { hosts, watches, recorder, timeline: story } = this.#deps;
    const powered = new Set(hosts.filter((host) => host.powered).map(({ name }) => name));
    for (const entry of recorder.take()) story.recorded(entry, powered.has(entry.host));
    if (performance.now() < this.#nextPollMs) return;
    this.#nextPollMs = performance.now() + pollMs;
    for (const [name, watch] of watches) if (powered.has(name)) watch.poll();
  }

  async #execute(request: ControlRequest): Promise<ControlResponse> {
    switch (request.kind) {
      case "status":
        return { kind: "status", status: this.status() };
      case "down":
        // Shut down only after responding, because the shutdown closes the control socket.
        setImmediate(() => void this.down());
        return { kind: "done", did: "the simulation ends", look: "its processes are stopped and cleaned up" };
      default:
        return await this.#faults.execute(request);
    }
  }
}

function guestsOf(hosts: readonly SimulatedHost[], reports: readonly AgentReport[]): readonly GuestStatus[] {
  const states = hosts.map((host) => ({ host: host.name, domains: host.hypervisor.read().domains }));
  const names = [
    ...new Set([
      ...reports.flatMap(({ promised }) => promised),
      ...states.flatMap(({ domains }) => [...domains.keys()]),
    ]),
  ].sort();
  const wanted = new Set(reports.flatMap((word) => word.wanted));
  return names.map((name) => ({
    name,
    wanted: wanted.has(name),
    states: Object.fromEntries(states.map(({ host, domains }) => [host, stateOf(domains.get(name))])),
  }));
}

function stateOf(domain: { readonly state: string; readonly active?: unknown } | undefined): GuestState {
  if (domain === undefined) return "undefined-there";
  if (domain.active === undefined) return "off";
  return domain.state === "paused" ? "paused" : "running";
}
