import type { HostSummary } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";

/** A standby cannot follow a change of voters or profile. @throws AgentError REFUSED if one keeps unpinned guests */
export function refuseUnderStandby({ standbysWithGuests = [] }: Pick<HostSummary, "standbysWithGuests">): void {
  if (standbysWithGuests.length === 0) return;
  const hosts = standbysWithGuests.join(", ");
  throw new AgentError("REFUSED", `the change would restart the guests of ${hosts}, where no agent runs`, {
    remedy: `Repair the agent on ${hosts} first; \`journalctl -u berth-agent\` there shows why it fails. With --force, those guests pause, and restart wherever a host can take them.`,
  });
}
