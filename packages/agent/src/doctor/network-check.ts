import { defaultListen, reachableAddresses } from "@berth/p2p/discovery/addresses";
import { AgentError } from "@berth/runtime/agent-error";
import { agentClient } from "../api/client.ts";
import { listed } from "../status/findings/finding.ts";
import type { FindingCode } from "../status/findings/findings.ts";
import type { FindingItem, StatusItem } from "../status/items/status-items.ts";
import { type CheckedHost, type CheckResult, type HostCheck, ok, warning } from "./host-check.ts";

const codes: readonly string[] = [
  "MTU_BLACK_HOLE",
  "NETWORK_LOST",
  "LINK_FLAPPING",
  "CLOCK_SKEW",
] satisfies FindingCode[];

export const networkCheck: HostCheck = { name: "peers", run };

async function run({ agent: { socketPath, listen }, isMember }: CheckedHost): Promise<readonly CheckResult[]> {
  if (!isMember) return [];
  try {
    const { items } = await agentClient({ socketPath, deadlineMs: 5_000 }).status();
    const available = reachableAddresses(listen.length > 0 ? listen : defaultListen);
    return items.flatMap((status) => [...networkResults(status.findings ?? []), ...redundancy(status, available)]);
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

/**
 * A single network is a choice, so it is only advice. A listed address that has never worked is a mistake.
 * @param available the addresses on which this host listens
 */
export function redundancy(
  { hosts, lease, network }: Pick<StatusItem, "hosts" | "lease" | "network">,
  available: readonly string[],
): readonly CheckResult[] {
  const voters = hosts.filter(({ name, self, state }) => !self && state === "up" && lease.voters?.includes(name));
  if (voters.length === 0 || network === undefined) return [];
  const pathsTo = (voter: string) => network.paths.filter(({ peer }) => peer === voter);
  const single = voters.filter(({ name }) => pathsTo(name).filter(({ state }) => state === "up").length < 2);
  if (single.length === 0) return ok("every voter is reachable on at least two networks");
  const text = `only one network leads to ${listed(single.map(({ name }) => name))}`;
  const unused = single.flatMap(({ name }) => pathsTo(name)).filter(({ state }) => state === "down");
  if (unused.length > 0)
    return warning(
      `${text}, because ${listed([...new Set(unused.map(({ address }) => address))])} cannot be reached`,
      "check the cable, the switch and the firewall of that network",
    );
  const own = hosts.find(({ self }) => self)?.addresses ?? [];
  const all = [...new Set([...own, ...available])];
  const how =
    all.length > own.length ? `berth fleet address ${all.join(" ")}` : "docs/installation.md#redundant-networks";
  return ok(`${text}; with a second one, a failed link or switch pauses no guest: ${how}`);
}
