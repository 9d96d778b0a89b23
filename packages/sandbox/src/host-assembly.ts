import { agentClient } from "@berth/agent/api/client";
import { AgentWatch } from "./agent-watch.ts";
import type { Guardian } from "./guardian.ts";
import type { Role } from "./host-daemons.ts";
import { SimulatedHost } from "./simulated-host.ts";
import { hostPaths, type SimulationPlan } from "./simulation-plan.ts";
import type { Timeline } from "./timeline.ts";

const requestTimeoutMs = 1_000;

export interface HostDependencies {
  readonly guardian: Guardian;
  readonly timeline: Timeline;
  readonly onWatchdog: (host: string) => void;
}

export function simulatedHost(plan: SimulationPlan, name: string, deps: HostDependencies): SimulatedHost {
  const { guardian, timeline } = deps;
  const paths = hostPaths(plan, name);
  const onUnexpectedEnd = (role: Role, how: string, lastLogLine: string) => {
    const last = lastLogLine.slice(0, 300);
    timeline.notice(name, `${role} exited (${how}) and is restarted${last === "" ? "" : `: ${last}`}`);
  };
  const onWatchdog = () => deps.onWatchdog(name);
  return new SimulatedHost({ guardian, onUnexpectedEnd, onWatchdog }, { name, launcher: plan.launcher, places: paths });
}

export function agentWatch(host: SimulatedHost, timeline: Timeline): AgentWatch {
  return new AgentWatch({
    client: agentClient({ socketPath: host.places.socketPath, deadlineMs: requestTimeoutMs }),
    onEvent: (event) => timeline.agentEvent(host.name, event),
  });
}
