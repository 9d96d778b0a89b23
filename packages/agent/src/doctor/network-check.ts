import { AgentError } from "@berth/runtime/agent-error";
import { agentClient } from "../api/client.ts";
import type { FindingCode } from "../status/findings/findings.ts";
import type { FindingItem } from "../status/items/status-items.ts";
import { type CheckedHost, type CheckResult, type HostCheck, warning } from "./host-check.ts";

const codes: readonly string[] = [
  "MTU_BLACK_HOLE",
  "NETWORK_LOST",
  "LINK_FLAPPING",
  "CLOCK_SKEW",
] satisfies FindingCode[];

export const networkCheck: HostCheck = { name: "peers", run };

async function run({ agent: { socketPath }, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  if (!isMember) return [];
  try {
    const { items } = await agentClient({ socketPath, deadlineMs: 5_000 }).status();
    return networkResults(items[0]?.findings ?? []);
  } catch (error) {
    // The `agent` check already reports an unresponsive agent.
    if (error instanceof AgentError) return [];
    throw error;
  }
}

function networkResults(findings: readonly FindingItem[]): readonly CheckResult[] {
  return findings
    .filter(({ code }) => codes.includes(code))
    .flatMap(({ headline, what_to_do }) => warning(headline, what_to_do));
}
