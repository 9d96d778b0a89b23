import type { AgentWatch } from "./agent-watch.ts";
import type { ControlRequest, ControlResponse } from "./control.ts";
import type { Role } from "./host-daemons.ts";
import { SandboxError } from "./sandbox-error.ts";
import type { SimulatedHost } from "./simulated-host.ts";
import type { SimulatedNetwork } from "./simulated-network.ts";
import type { SimulationPlan } from "./simulation-plan.ts";
import type { Timeline } from "./timeline.ts";

export interface FaultInjectorDependencies {
  readonly plan: SimulationPlan;
  readonly network: SimulatedNetwork;
  readonly hosts: readonly SimulatedHost[];
  readonly watches: ReadonlyMap<string, AgentWatch>;
  readonly timeline: Timeline;
}

export type FaultRequest = Exclude<ControlRequest, { readonly kind: "status" | "down" }>;

export class FaultInjector {
  readonly #deps: FaultInjectorDependencies;

  constructor(deps: FaultInjectorDependencies) {
    this.#deps = deps;
  }

  async execute(request: FaultRequest): Promise<ControlResponse> {
    const known = this.#deps.plan.hosts;
    const unknownHost = hostsIn(request).find((name) => !known.includes(name));
    if (unknownHost !== undefined) {
      return { kind: "refused", why: `no host "${unknownHost}" in this simulation`, word: unknownHost, known };
    }
    switch (request.kind) {
      case "partition":
      case "cut":
      case "heal":
        return this.#changeNetwork(request);
      case "kill":
        return this.#kill(this.host(request.host), request.what);
      case "freeze":
        return this.#freeze(this.host(request.host), request);
      case "thaw":
        return this.#thaw(this.host(request.host));
      case "start":
        return this.#start(this.host(request.host));
    }
  }

  /** @throws SandboxError NOT_FOUND */
  host(name: string): SimulatedHost {
    const found = this.#deps.hosts.find((host) => host.name === name);
    if (found === undefined) throw new SandboxError("NOT_FOUND", `no host "${name}" in this simulation`);
    return found;
  }

  /** Cuts a host's power. Its network is cut first, because a host without power cannot close its connections. */
  async powerOff(host: SimulatedHost): Promise<void> {
    this.#deps.network.power(host.name, false);
    await host.powerCut();
    this.#deps.watches.get(host.name)?.forget();
  }

  async powerOn(host: SimulatedHost): Promise<void> {
    this.#deps.network.power(host.name, true);
    await host.powerOn();
  }

  #changeNetwork(request: Extract<ControlRequest, { kind: "partition" | "cut" | "heal" }>): ControlResponse {
    const { network } = this.#deps;
    switch (request.kind) {
      case "partition": {
        network.partition(request.groups);
        const groups = request.groups.map((group) => group.join(",")).join(" | ");
        const hint = "LEASE of the minority expires and its guests pause; then the majority starts them";
        return this.#done(`partition ${groups}`, hint);
      }
      case "cut": {
        const { from, to, oneWay } = request;
        network.cut({ from, to }, ...(oneWay ? [] : [{ from: to, to: from }]));
        return this.#done(
          oneWay ? `cut ${from} -x> ${to}` : `cut ${from} x ${to}`,
          "HEARS of both hosts; guests keep running while each reaches a quorum of the voters (*)",
        );
      }
      case "heal":
        network.heal();
        return this.#done("heal", "LEASE returns, and each guest is resumed on its owner; stale copies are destroyed");
    }
  }

  async #kill(host: SimulatedHost, what: "power" | Role): Promise<ControlResponse> {
    if (!host.powered) return { kind: "refused", why: `${host.name} is already powered off` };
    if (what !== "power") {
      this.#deps.timeline.command(`kill -9 of the ${what} on ${host.name}`);
      await host.crash(what);
      return this.#response(
        `kill -9 of the ${what} on ${host.name}`,
        "its guests keep running, unless the lease expires before the process is back",
      );
    }
    this.#deps.timeline.command(`power cut on ${host.name}`);
    await this.powerOff(host);
    return this.#response(
      `${host.name} lost power: its agent, dead-man and guests have stopped`,
      `its guests fail over; \`berth sim start ${host.name}\` brings it back`,
    );
  }

  #freeze(
    host: SimulatedHost,
    { all, forSeconds }: { readonly all: boolean; readonly forSeconds?: number },
  ): ControlResponse {
    const roles: readonly Role[] = all ? ["agent", "dead-man"] : ["agent"];
    const frozen = roles.filter((role) => host.freeze(role));
    if (frozen.length === 0) return { kind: "refused", why: `nothing runs on ${host.name} that could be frozen` };
    if (forSeconds !== undefined) setTimeout(() => this.#thaw(host), forSeconds * 1000).unref();
    const how = forSeconds === undefined ? "" : ` for ${forSeconds} s`;
    return this.#done(`froze ${frozen.join(" and ")} of ${host.name}${how}`, this.#adviceOnFreeze(all));
  }

  #adviceOnFreeze(all: boolean): string {
    if (!all) return "its dead-man pauses its guests when the lease expires; then they fail over";
    return "the watchdog device resets it; then its guests fail over";
  }

  #thaw(host: SimulatedHost): ControlResponse {
    for (const role of ["agent", "dead-man"] as const) host.thaw(role);
    return this.#done(
      `thawed ${host.name}`,
      "stale copies of guests that failed over are destroyed; its own guests resume",
    );
  }

  async #start(host: SimulatedHost): Promise<ControlResponse> {
    if (host.powered) return { kind: "refused", why: `${host.name} is already powered on` };
    this.#deps.timeline.command(`power on ${host.name}`);
    await this.powerOn(host);
    return this.#response(`${host.name} boots`, "it gets a lease; guests stay where they run now");
  }

  #done(did: string, hint: string): ControlResponse {
    this.#deps.timeline.command(did);
    return this.#response(did, hint);
  }

  #response(did: string, hint: string): ControlResponse {
    return { kind: "done", did, look: hint };
  }
}

function hostsIn(request: FaultRequest): readonly string[] {
  if (request.kind === "partition") return request.groups.flat();
  if (request.kind === "cut") return [request.from, request.to];
  return "host" in request ? [request.host] : [];
}
