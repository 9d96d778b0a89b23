import { AgentError } from "@berth/runtime/agent-error";
import { agentClient } from "../api/client.ts";
import type { StoreItem } from "../status/items/status-items.ts";
import { type CheckedHost, type CheckResult, type HostCheck, ok, warning } from "./host-check.ts";

export const storeCheck: HostCheck = { name: "stores", run, forGuests: true };

const remedies = {
  hangs: "restore this host's path to the storage",
  lacks: "set it up as on the other hosts, or restrict its guests to those (`environment_host`)",
  unknown: "make the probe work; until then no guest fails over to or from this host for a loss of this store",
};

async function run({ agent: { socketPath }, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  if (!isMember) return [];
  try {
    const { items } = await agentClient({ socketPath, deadlineMs: 5_000 }).list("hosts");
    return (items.find(({ self }) => self)?.stores ?? []).flatMap(resultOf);
  } catch (error) {
    // The `agent` check already reports an unresponsive agent.
    if (error instanceof AgentError) return [];
    throw error;
  }
}

function resultOf({ name, state, reason }: StoreItem): readonly CheckResult[] {
  return state === "responds" ? ok(`${name} responds`) : warning(`${name}: ${reason}`, remedies[state]);
}
