import type { HostId, LogEvent } from "@berth/claims";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import type { Service } from "../../core/service.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import type { DeadManMonitor } from "./dead-man-monitor.ts";
import { clonedHosts } from "./host-problems.ts";
import type { LagMonitor } from "./lag-monitor.ts";

interface Dependencies
  extends Pick<HostContext, "home" | "clock" | "network" | "eventLog" | "events" | "domains" | "ownership"> {
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly membership: Membership;
  readonly hypervisors: Pick<HostHypervisors, "unwatched">;
  readonly deadMan: DeadManMonitor;
  readonly lag: Pick<LagMonitor, "degraded">;
}

const armingPolls = 20;
const deadManStates = {
  silent: "not responding",
  absent: "not running",
  "other-clocks": "using different clocks than the agent",
};

/** Passes the dead-man's heartbeat to the protocol, and logs each change in this host's health. */
export class HealthMonitor implements Service {
  /** The heartbeat is read four times within the period for which the protocol trusts it. */
  readonly tickMs = 500;
  readonly #deps: Dependencies;
  readonly #states = new Map<string, unknown>([
    ["membership", false],
    ["frozen", ""],
    ["lease", false],
  ]);
  #armingTimer: NodeJS.Timeout | undefined;
  #cloned: ReadonlySet<HostId> = new Set();

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  stop(): void {
    clearTimeout(this.#armingTimer);
  }

  get degraded(): readonly string[] {
    const { home, membership, hypervisors, deadMan, lag } = this.#deps;
    const unwatched = (uri: string) =>
      `the dead-man does not monitor ${uri}: if the agent fails, guests there keep running after the lease expires`;
    return [
      ...(membership.isRemoved ? [this.#removedText()] : []),
      ...(home.hypervisor ? deadMan.degraded() : []),
      ...(home.hypervisor ? hypervisors.unwatched.map(unwatched) : []),
      ...lag.degraded,
    ];
  }

  tick(): void {
    const { ownership, membership, deadMan, domains, network, eventLog } = this.#deps;
    this.#readHeartbeat();
    const frozen = deadMan.heartbeat?.frozen?.map(({ guest }) => guest) ?? [];
    if (this.#changed("frozen", frozen.join("\n"))) this.#deps.events.emit("frozen-guests-changed", frozen);
    if (this.#changed("membership", membership.isRemoved) && membership.isRemoved)
      eventLog.write({ level: "alarm", code: "FLEET_REMOVED", text: this.#removedText() });
    const isLeased = ownership.standing().leaseRemainingMs > 0;
    if (this.#changed("lease", isLeased)) eventLog.write(leaseEvent(isLeased));
    if (this.#changed("dead-man", deadMan.sign)) eventLog.write(deadManEvent(deadMan.sign));
    if (this.#changed("hypervisor", domains.problem === undefined)) eventLog.write(hypervisorEvent(domains.problem));
    const clones = clonedHosts(network.liveness());
    for (const clone of clones)
      if (!this.#cloned.has(clone.host)) eventLog.write({ level: "alarm", code: "HOST_CLONED", ...clone });
    this.#cloned = new Set(clones.map(({ host }) => host));
  }

  #readHeartbeat(): void {
    const { clock, protocol, deadMan, events } = this.#deps;
    const heartbeat = deadMan.poll(clock);
    if (heartbeat === undefined) return;
    events.emit("dead-man-polled", heartbeat.surrendered ?? []);
    protocol.handle(heartbeat);
  }

  /** A host's first guest waits until the watchdog device is armed, which takes less than a tick. */
  awaitArming(polls = armingPolls): void {
    clearTimeout(this.#armingTimer);
    if (polls === 0 || this.#deps.deadMan.heartbeat?.isArmed !== false) return;
    this.#armingTimer = setTimeout(() => {
      this.#readHeartbeat();
      this.awaitArming(polls - 1);
    }, this.tickMs / armingPolls);
  }

  /** Stores a subject's state and returns whether it changed. The first value does not count as a change. */
  #changed(subject: string, state: unknown): boolean {
    const changed = this.#states.has(subject) && this.#states.get(subject) !== state;
    this.#states.set(subject, state);
    return changed;
  }

  #removedText(): string {
    const { fleet, number } = this.#deps.membership.members;
    return (
      `${this.#deps.home.self} was removed from fleet ${fleet} (member list ${number}): its guests pause when its lease expires, and then fail over, except pinned ones; ` +
      "to rejoin, stop the agent and run `berth fleet leave` here, then `berth fleet join TOKEN`"
    );
  }
}

function leaseEvent(isLeased: boolean): LogEvent {
  if (isLeased) return { level: "info", code: "LEASE_HELD", text: "lease granted by a quorum of voters" };
  const text = "lease expired: no quorum is reachable, so guests on this host are paused";
  return { level: "warning", code: "LEASE_LOST", text };
}

function deadManEvent(sign: DeadManMonitor["sign"]): LogEvent {
  if (sign === "alive") return { level: "info", code: "DEAD_MAN_ALIVE", text: "the dead-man is active" };
  const text = `the dead-man is ${deadManStates[sign]}: no guest is started or resumed here`;
  return { level: "warning", code: "DEAD_MAN_SILENT", text };
}

function hypervisorEvent(problem: string | undefined): LogEvent {
  if (problem === undefined)
    return { level: "info", code: "HYPERVISOR_BACK", text: "the hypervisor is responding again" };
  return { level: "warning", code: "HYPERVISOR_LOST", text: `the hypervisor is not responding: ${problem}` };
}
