import type { AgentSnapshot } from "../status/agent-snapshot.ts";
import { alarmsMs, type StatusWithFindings, statusItem } from "../status/views/status-item.ts";
import type { RunningAgent } from "./running-agent.ts";

export function agentStatus(agent: RunningAgent, snapshot: AgentSnapshot = agent.snapshot()): StatusWithFindings {
  return statusItem(snapshot, agent.events(0, snapshot.wallClockMs - alarmsMs));
}
