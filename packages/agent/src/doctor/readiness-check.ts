import { AgentError } from "@berth/runtime/agent-error";
import { agentClient } from "../api/client.ts";
import { atMost } from "../status/findings/finding.ts";
import type { GuestItem } from "../status/items/status-items.ts";
import { blockedText, isBlocked } from "../status/views/failover-text.ts";
import { type CheckedHost, type CheckResult, type HostCheck, ok, warning } from "./host-check.ts";

export const readinessCheck: HostCheck = { name: "failover", run, forGuests: true };

async function run({ agent: { socketPath }, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  if (!isMember) return [];
  try {
    const { items, asSeenBy } = await agentClient({ socketPath, deadlineMs: 5_000 }).list("guests");
    return readinessResults(items, asSeenBy);
  } catch (error) {
    // The `agent` check already reports an unresponsive agent.
    if (error instanceof AgentError) return [];
    throw error;
  }
}

export function readinessResults(items: readonly GuestItem[], self: string): readonly CheckResult[] {
  const problems = items.flatMap(({ name, owner, failover }) => {
    if (owner === self && isBlocked(failover)) return `no other host could start ${name}; ${blockedText(failover)}`;
    const own = failover?.obstacles.find(({ host }) => host === self);
    return own === undefined ? [] : `this host could not start ${name}: ${own.why}`;
  });
  if (problems.length === 0) return ok("no known obstacle to failover to or from this host");
  const remedy = "provide what is missing, or restrict the guest to hosts that have it (`environment_host`)";
  return atMost([...new Set(problems)]).flatMap((text) => warning(text, remedy));
}
