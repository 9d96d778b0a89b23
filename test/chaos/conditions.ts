/** Samples what the test has imposed: which hosts can reach a quorum, and which guests Berth was told to stop. */
import { existsSync, readFileSync } from "node:fs";
import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import type { HostProcess } from "../support/fleet/host-process.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import type { Fault } from "./fault.ts";
import type { HostCondition } from "./outages.ts";

const sampleMs = 50;

export class Conditions {
  readonly #fleet: Fleet;
  readonly #samples: (Omit<HostCondition, "hasQuorum"> & { readonly voters: number })[] = [];
  readonly #started = new WeakSet<HostProcess>();
  /** Agents that were stopped gracefully for a restart. Their hosts keep the lease until the new agent has started. */
  readonly #restarting = new Map<FleetHost, HostProcess>();
  readonly #faults = new Set<{ readonly host: FleetHost; readonly fault: Fault }>();
  readonly #fencedByOne = new Set<string>();
  /** Whether agents have crashed with no other fault so far, in which case the standbys must keep every lease. */
  #hasOnlyCrashes: boolean | undefined;
  readonly #expiriesBefore: readonly number[];
  readonly #timer: NodeJS.Timeout;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
    this.#expiriesBefore = fleet.hosts.map(countExpiries);
    this.#recordFences();
    this.#sample();
    this.#timer = setInterval(() => this.#sample(), sampleMs);
  }

  async restartAgent(host: FleetHost): Promise<void> {
    this.#restarting.set(host, host.daemon("agent"));
    await host.restart("agent");
  }

  async during(host: FleetHost, fault: Fault, work: () => Promise<void>): Promise<void> {
    const entry = { host, fault };
    this.#faults.add(entry);
    this.#hasOnlyCrashes = (this.#hasOnlyCrashes ?? true) && fault.isCrash === true;
    this.#sample();
    await work().finally(() => this.#faults.delete(entry));
  }

  end(): HostCondition[] {
    clearInterval(this.#timer);
    this.#recordFences();
    const { length } = this.#fleet.hosts;
    return this.#samples.map(({ voters, ...sample }) => ({
      ...sample,
      hasQuorum: voters - Number(this.#fencedByOne.has(sample.host)) > length / 2,
    }));
  }

  expiredHosts(): string[] {
    const expired = this.#fleet.hosts.filter((host, index) => countExpiries(host) !== this.#expiriesBefore[index]);
    return expired.map(({ name }) => name);
  }

  /** A host that one voter has fenced lacks that vote for the rest of its incarnation. Only its own log shows this. */
  #recordFences(): void {
    for (const host of this.#fleet.hosts) {
      const log = readFileSync(host.daemon("agent").logFile, "utf8");
      if (log.lastIndexOf("FENCED_BY_ONE") > log.lastIndexOf("REINCARNATED")) this.#fencedByOne.add(host.name);
    }
  }

  #sample(): void {
    const { hosts, fabric, promises } = this.#fleet;
    const atMs = nowMs();
    const voters = hosts.filter((host) => this.#isResponsive(host) || this.#hasOnlyCrashes === true);
    const isCut = (a: FleetHost, b: FleetHost) => fabric.cuts.some(({ from, to }) => from === a.name && to === b.name);
    for (const host of hosts) {
      const reached = voters.filter((voter) => !isCut(host, voter) && !isCut(voter, host));
      const isUp = voters.includes(host) || (host.isUp && this.#restarting.has(host));
      const hasClass = existsSync(host.disk("/etc/berth/class-web"));
      this.#samples.push({
        atMs,
        host: host.name,
        voters: isUp ? reached.length : 0,
        faults: [...this.#faults].filter((each) => each.host === host).map(({ fault }) => fault.touches),
        unwanted: promises.filter((p) => p.state === "down" || (p.host === "web" && !hasClass)).map(({ name }) => name),
      });
    }
  }

  #isResponsive(host: FleetHost): boolean {
    const agent = host.isAwake ? host.runningDaemon("agent") : undefined;
    if (agent === undefined || agent.killed || this.#restarting.get(host) === agent) return false;
    if (!this.#started.has(agent) && !agent.log().includes("AGENT_STARTED")) return false;
    this.#started.add(agent);
    this.#restarting.delete(host);
    return true;
  }
}

function countExpiries(host: FleetHost): number {
  return readFileSync(host.daemon("dead-man").logFile, "utf8").match(/DEADLINE_PASSED/g)?.length ?? 0;
}
